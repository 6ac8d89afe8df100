/// The order of a counter's operations, as far as its totals imply it. The counter must never decrease.
struct CounterRanks {
    /// What the returned totals imply about one operation's position in the order.
    enum Placement {
        /// The operation returned a total, which determines its rank. `rank` is `nil` if the total is impossible.
        case completed(rank: UInt64?)
        /// The addition got no response, but the totals of other operations include it. The first of those operations
        /// returned at `returned`.
        case shown(rank: UInt64, returned: UInt64)
        /// The operation may or may not have taken effect.
        case open
        /// No returned total includes the addition, so if it took effect at all, it did so after all completed
        /// operations.
        case unseen
    }

    private struct Ranked {
        var total: Int64
        /// Whether the operation is an addition that got no response, but whose amount is included in `total`. Such an
        /// addition is ordered before the operations that returned `total`.
        var isShown: Bool
        var invoked: UInt64
        var place: Int
        var returned: UInt64
    }

    /// The placement of each operation, in the order of the history.
    private(set) var placements: [Placement]

    /// Computes the position of each operation in a history without negative amounts. `showsParts` means that the
    /// amounts are distinct powers of two, so that each total shows which additions it includes.
    init(_ history: [Operation<CounterModel.Input, Int64>], showsParts: Bool) {
        var ranked: [Ranked] = []
        for (place, operation) in history.enumerated() {
            guard let completion = operation.completion, completion.output >= 0 else { continue }
            ranked.append(
                Ranked(
                    total: completion.output, isShown: false, invoked: operation.invoked, place: place,
                    returned: completion.returned))
        }
        placements = history.map { $0.completion == nil ? .open : .completed(rank: nil) }
        if showsParts {
            for (place, operation) in history.enumerated() {
                guard operation.completion == nil, case .add(let amount) = operation.input else { continue }
                placements[place] = .unseen
                if let shown = Self.shown(amount, of: operation, at: place, by: ranked) { ranked.append(shown) }
            }
        }
        assign(&ranked)
    }

    /// Ranks an addition with unknown outcome immediately before the lowest total that includes it, or returns `nil` if
    /// no total includes it. Additions that share this position are adjacent and commute, so they are later ordered by
    /// invocation time.
    private static func shown(
        _ amount: Int64, of operation: Operation<CounterModel.Input, Int64>, at place: Int, by ranked: [Ranked]
    ) -> Ranked? {
        var shown: Ranked?
        for other in ranked where !other.isShown && other.total & amount != 0 {
            shown = Ranked(
                total: min(other.total, shown?.total ?? .max), isShown: true, invoked: operation.invoked, place: place,
                returned: min(other.returned, shown?.returned ?? .max))
        }
        return shown
    }

    private mutating func assign(_ ranked: inout [Ranked]) {
        ranked.sort { left, right in
            if left.total != right.total { return left.total < right.total }
            if left.isShown != right.isShown { return left.isShown }
            return left.invoked != right.invoked ? left.invoked < right.invoked : left.place < right.place
        }
        var rank: UInt64 = 0
        var last: Ranked?
        for operation in ranked {
            if last.map({ $0.isShown || operation.isShown || $0.total != operation.total }) ?? false { rank += 1 }
            placements[operation.place] =
                operation.isShown
                ? .shown(rank: rank, returned: operation.returned) : .completed(rank: rank)
            last = operation
        }
    }
}
