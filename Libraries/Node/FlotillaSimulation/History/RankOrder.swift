/// Restricts a linearizability search to orders in which the operations' ranks never decrease, and tracks the lowest
/// rank that still has operations to linearize. A model derives the ranks from the operations' results.
struct RankOrder {
    private let level: [Int?]
    private var missing: [Int]
    private var current = 0

    /// Creates the order for operations with these ranks, none of which is linearized yet. An operation whose rank is
    /// `nil` is unconstrained.
    init(_ ranks: [UInt64?]) {
        let sorted = ranks.compactMap { $0 }.sorted()
        var distinct: [UInt64] = []
        missing = []
        for rank in sorted {
            if distinct.last == rank {
                missing[missing.count - 1] += 1
            } else {
                distinct.append(rank)
                missing.append(1)
            }
        }
        level = ranks.map { rank in rank.map { Self.place(of: $0, in: distinct) } }
    }

    /// Returns whether an operation may be linearized next, because it has no rank or all operations of lower rank are
    /// already linearized.
    func allows(_ operation: Int) -> Bool { level[operation].map { $0 == current } ?? true }

    /// Marks an operation as linearized. `allows` must return `true` for the operation.
    mutating func place(_ operation: Int) {
        guard let level = level[operation] else { return }
        missing[level] -= 1
        while current < missing.count && missing[current] == 0 { current += 1 }
    }

    /// Undoes the most recent call of `place`, which must have been for `operation`.
    mutating func undoPlacement(_ operation: Int) {
        guard let level = level[operation] else { return }
        missing[level] += 1
        current = level
    }

    /// Returns whether an operation has the lowest rank that still has operations to linearize.
    func isNext(_ operation: Int) -> Bool { level[operation] == current }

    /// Returns the index of a rank in a sorted array that contains it.
    private static func place(of rank: UInt64, in sorted: [UInt64]) -> Int { sorted.firstPlace { $0 >= rank } }
}

extension Array {
    /// Returns the index of the first element that satisfies `holds`, or `count` if none does. Uses binary search, so
    /// all later elements must satisfy `holds` too.
    func firstPlace(where holds: (Element) -> Bool) -> Int {
        var low = 0
        var high = count
        while low < high {
            let middle = (low + high) / 2
            if holds(self[middle]) { high = middle } else { low = middle + 1 }
        }
        return low
    }
}
