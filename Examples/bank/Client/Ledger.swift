/// What became of the transfers that tellers have made, as they were told.
struct Ledger {
    /// How many were done.
    private(set) var done: UInt64 = 0
    /// How many were refused.
    var refused: UInt64 = 0
    /// Of how many it is not known.
    var unknown: UInt64 = 0
    /// By how much those that were done have changed each account.
    private(set) var changes: [UInt32: Int64] = [:]

    /// A transfer was done.
    mutating func move(_ amount: UInt64, from: UInt32, to: UInt32) {
        done += 1
        // Amounts are those of tellers, which are small.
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
