/// The ranges of a dispatcher's watches. Adding or ending a watch costs O(log n) on average.
///
/// They are kept in a few sorted indexes whose sizes at least double (Bentley and Saxe 1980). Ended watches stay there until
/// they have caused as much work as it takes to build everything anew.
struct WatchedRanges: Sendable {
    /// The largest comes first.
    private var indexes: [RangeIndex] = []
    private var count = 0
    /// A few short ranges that have all watched keys.
    private(set) var cover: [Tree.KeyRange] = []
    /// Whether `cover` may be wider than it has to be.
    private var isLoose = false
    /// How many watches have ended, and how many changes came in vain, since then.
    private var waste = 0

    mutating func add(_ new: [RangeIndex.Entry]) {
        guard !new.isEmpty else { return }
        count += new.count
        var entries = new
        while let last = indexes.last, last.entries.count < 2 * entries.count {
            entries = indexes.removeLast().entries + entries
        }
        indexes.append(RangeIndex(entries))
        setCover(of: indexes.count == 1 ? entries.map(\.range) : cover + new.map(\.range))
        if indexes.count > 1 { isLoose = true }
    }

    mutating func noteEndedWatch() { (isLoose, waste) = (true, waste + 1) }

    mutating func noteUnwatchedChange() { if isLoose { waste += 1 } }

    /// Drops the ranges of ended watches, if that pays.
    mutating func tidy(keeping isKept: (Int) -> Bool) {
        guard waste > count / 8 else { return }
        let kept = indexes.flatMap(\.entries).filter { isKept($0.watch) }
        self = WatchedRanges()
        add(kept)
    }

    /// It may also name watches that have ended.
    func forEachWatch(of key: Tree.Key, _ body: (Int) -> Void) {
        for index in indexes { index.forEachWatch(of: key, body) }
    }

    private mutating func setCover(of ranges: [Tree.KeyRange]) {
        let union = Tree.KeyRange.union(of: ranges)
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
}
