/// The key ranges of a dispatcher's watches. Adding or removing a watch takes amortized O(log n) time.
///
/// The ranges are stored in a few sorted indexes, each at least twice as large as the next (Bentley and Saxe 1980).
/// Removed watches remain in the indexes until the work that they waste is comparable to the cost of a rebuild.
struct WatchedRanges: Sendable {
    /// The indexes, largest first.
    private var indexes: [RangeIndex] = []
    private var count = 0
    /// The key ranges for the shared query, which together contain all watched keys. Their number and the length of
    /// their bounds are limited, so the ranges may also contain unwatched keys.
    private(set) var cover: [Tree.KeyRange] = []
    /// Whether `cover` may contain more unwatched keys than it would after the indexes are rebuilt.
    private var isLoose = false
    /// A measure of the work that outdated ranges have wasted since the last rebuild: the number of removed watches,
    /// plus the number of received changes that matched no watch while `isLoose` was true.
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

    /// Rebuilds the indexes without the removed watches, if enough work has been wasted to justify the cost.
    mutating func tidy(keeping isKept: (Int) -> Bool) {
        guard waste > count / 8 else { return }
        let kept = indexes.flatMap(\.entries).filter { isKept($0.watch) }
        self = WatchedRanges()
        add(kept)
    }

    /// Calls `body` for each watch whose range contains `key`, possibly including removed watches.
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

    /// Widens a range until its bounds are at most 256 bytes long, to keep the query small.
    private static func shortRange(from start: Tree.Key, to end: Tree.Key?) -> Tree.KeyRange {
        let limit = 256
        let end = end.flatMap { $0.bytes.count > limit ? Tree.KeyRange(prefix: Array($0.bytes[..<limit])).end : $0 }
        return Tree.KeyRange(from: Tree.Key(Array(start.bytes.prefix(limit))), to: end)
    }
}
