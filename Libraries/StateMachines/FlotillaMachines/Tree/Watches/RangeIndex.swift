/// An interval tree that finds the watches whose ranges contain a key. The tree is stored as a sorted array, in which
/// the middle element of each span is the root of that span's subtree.
struct RangeIndex: Sendable {
    typealias Entry = (range: Tree.KeyRange, watch: Int)

    let entries: [Entry]
    /// For each entry, the range from the entry's start to the highest upper bound in its subtree.
    private var hulls: [Tree.KeyRange] = []

    /// Builds the index. Takes linear time if the entries consist of a few sorted runs.
    init(_ unsorted: [Entry]) {
        entries = unsorted.sorted { $0.range.start < $1.range.start }
        hulls = entries.map(\.range)
        _ = makeHull(of: entries.indices)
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
