/// The work that a command or a query may still do. Every cluster of the node waits for it.
struct TreeBudget {
    var records = Tree.Limits.readRecords
    var bytes = Tree.Limits.readBytes

    /// The budget of one page of a long answer.
    static var page: TreeBudget { TreeBudget(bytes: 1 << 20) }

    var isSpent: Bool { records <= 0 || bytes <= 0 }
    var isExceeded: Bool { records < 0 || bytes < 0 }

    /// Counts one record.
    mutating func spend(bytes count: Int) {
        records -= 1
        bytes -= count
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
