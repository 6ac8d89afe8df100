/// Finds the watches of a key: an interval tree in a sorted array, where the middle of each span is its root.
struct WatchedRanges: Sendable {
    private var entries: [(range: Tree.KeyRange, watch: Int)] = []
    /// For each root, the range from its own start to the highest end in its span.
    private var hulls: [Tree.KeyRange] = []
    /// A few short ranges that have all watched keys.
    private(set) var cover: [Tree.KeyRange] = []

    /// Adds entries, and drops those of watches that have ended.
    mutating func update(adding new: [(range: Tree.KeyRange, watch: Int)], keeping isKept: (Int) -> Bool) {
        entries = (entries.filter { isKept($0.watch) } + new).sorted { $0.range.start < $1.range.start }
        hulls = entries.map(\.range)
        _ = makeHull(of: entries.indices)
        let union = Tree.KeyRange.union(of: entries.map(\.range))
        let size = union.count / Tree.Limits.watchedRanges + 1
        cover = stride(from: 0, to: union.count, by: size).map { first in
            Self.shortRange(from: union[first].start, to: union[min(first + size, union.count) - 1].end)
        }
    }

    /// Widens a range whose ends are long, so that a query stays small.
    private static func shortRange(from start: Tree.Key, to end: Tree.Key?) -> Tree.KeyRange {
        let limit = 256
        let end = end.flatMap { $0.bytes.count > limit ? Tree.KeyRange(prefix: Array($0.bytes[..<limit])).end : $0 }
        return Tree.KeyRange(from: Tree.Key(Array(start.bytes.prefix(limit))), to: end)
    }

    private mutating func makeHull(of span: Range<Int>) -> Tree.KeyRange? {
        guard !span.isEmpty else { return nil }
        let root = span.lowerBound + span.count / 2
        if let left = makeHull(of: span.lowerBound..<root) { hulls[root].extend(over: left) }
        if let right = makeHull(of: root + 1..<span.upperBound) { hulls[root].extend(over: right) }
        return hulls[root]
    }

    func forEachWatch(of key: Tree.Key, in span: Range<Int>? = nil, _ body: (Int) -> Void) {
        let span = span ?? entries.indices
        let root = span.lowerBound + span.count / 2
        guard !span.isEmpty, hulls[root].reaches(key) else { return }
        forEachWatch(of: key, in: span.lowerBound..<root, body)
        guard entries[root].range.start <= key else { return }
        if entries[root].range.reaches(key) { body(entries[root].watch) }
        forEachWatch(of: key, in: root + 1..<span.upperBound, body)
    }
}
