/// The remaining work that a command or query may do. The work is limited because it blocks all other clusters on the
/// node.
struct TreeBudget {
    var records = Tree.Limits.readRecords
    var bytes = Tree.Limits.readBytes
    /// The number of further keys that the result may include without the budget being charged
    /// `TreeRecord.overheadBytes` for each key.
    var keysWithoutOverhead = 0

    /// The budget for one page of a large result. It allows 1,000 keys with 1 MiB of data in a single round trip.
    static var page: TreeBudget { TreeBudget(bytes: 1 << 20, keysWithoutOverhead: 1_000) }

    var isSpent: Bool { records <= 0 || bytes <= 0 }
    var isExceeded: Bool { records < 0 || bytes < 0 }

    /// Charges the budget for one record and `count` bytes.
    mutating func spend(bytes count: Int) {
        records -= 1
        bytes -= count
    }

    /// Notes that a scanned key is included in the result, and adds `TreeRecord.overheadBytes` back to the byte budget.
    /// Does nothing once `keysWithoutOverhead` has reached zero.
    mutating func noteListedKey() {
        guard keysWithoutOverhead > 0 else { return }
        keysWithoutOverhead -= 1
        bytes += TreeRecord.overheadBytes
    }

    static var refusal: Tree.Refusal {
        Tree.Refusal(
            .tooLarge,
            "the request reads more than \(Tree.Limits.readRecords) records or \(Tree.Limits.readBytes) bytes "
                + "(Tree.Limits.readRecords, readBytes)")
    }

    func check() throws(Tree.Refusal) {
        if isExceeded { throw Self.refusal }
    }
}
