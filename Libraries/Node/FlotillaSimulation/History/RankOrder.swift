/// The order that the ranks of operations demand, and how far the search has come in it.
struct RankOrder {
    private let level: [Int?]
    private var missing: [Int]
    private var current = 0

    /// Creates the order for operations with these ranks. None is placed yet.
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

    /// Whether all operations of lower rank are placed.
    func allows(_ operation: Int) -> Bool { level[operation].map { $0 == current } ?? true }

    /// Marks an operation as placed. `allows` must be true for it.
    mutating func place(_ operation: Int) {
        guard let level = level[operation] else { return }
        missing[level] -= 1
        while current < missing.count && missing[current] == 0 { current += 1 }
    }

    /// Undoes the placement of the most recently placed operation.
    mutating func undoPlacement(_ operation: Int) {
        guard let level = level[operation] else { return }
        missing[level] += 1
        current = level
    }

    /// Whether an operation has the lowest rank that still has unplaced operations.
    func isNext(_ operation: Int) -> Bool { level[operation] == current }

    /// Returns the index of a rank in a sorted array that contains it.
    private static func place(of rank: UInt64, in sorted: [UInt64]) -> Int { sorted.firstPlace { $0 >= rank } }
}

extension Array {
    /// Binary search for the first element that satisfies `holds`; returns `count` if none does. All later elements
    /// must satisfy it too.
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
