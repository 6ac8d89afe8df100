/// The outcomes of the tellers' transfers, according to the cluster's replies.
struct Ledger {
    /// The number of successful transfers.
    private(set) var done: UInt64 = 0
    /// The number of rejected transfers.
    var refused: UInt64 = 0
    /// The number of transfers with an unknown outcome.
    var unknown: UInt64 = 0
    /// The net change of each account's balance that the successful transfers caused.
    private(set) var changes: [UInt32: Int64] = [:]

    /// Records a successful transfer.
    mutating func move(_ amount: UInt64, from: UInt32, to: UInt32) {
        done += 1
        // The conversions to `Int64` cannot overflow, because tellers transfer only small amounts.
        changes[from, default: 0] -= Int64(amount)
        changes[to, default: 0] += Int64(amount)
    }

    /// Adds another teller's ledger.
    mutating func add(_ other: Ledger) {
        done += other.done
        refused += other.refused
        unknown += other.unknown
        changes.merge(other.changes, uniquingKeysWith: +)
    }
}
