/// The work that a command or a query may still do. Every cluster of the node waits for it.
struct TreeBudget {
    var records = Tree.Limits.readRecords
    var bytes = Tree.Limits.readBytes
    /// How many listed keys may still count without the overhead of their records.
    var keysWithoutOverhead = 0

    /// The budget of one page of a long answer. A thousand keys with 1 MiB of data fit, so they need one round trip.
    static var page: TreeBudget { TreeBudget(bytes: 1 << 20, keysWithoutOverhead: 1_000) }

    var isSpent: Bool { records <= 0 || bytes <= 0 }
    var isExceeded: Bool { records < 0 || bytes < 0 }

    /// Counts one record.
    mutating func spend(bytes count: Int) {
        records -= 1
        bytes -= count
    }

    /// Notes that a record, which has been counted, goes into the answer.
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
