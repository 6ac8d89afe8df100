import Flotilla

// Classifies requests as scans. A *scan* is a request that may examine thousands of records, or return several large
// values.

extension Tree.Query {
    var mayScan: Bool {
        switch self {
        case .revision, .status: false
        case .page(let read): !read.range.isSingleKey
        case .perform(let operation): operation.reach > 1
        case .leases(_, let limit): limit > 1
        case .changes, .keys: true
        }
    }
}

extension Tree.Command {
    var mayScan: Bool { if case .perform(let operation) = self { operation.reach > 1 } else { false } }
    var returnsValues: Bool { if case .perform(let operation) = self { operation.reach > 0 } else { false } }
}

extension Tree.Operation {
    /// An estimate of the operation's cost: the maximum number of values that it returns, plus the records that its
    /// ranges may examine.
    fileprivate var reach: Int {
        switch self {
        case .read(let read): read.range.reach + (read.content == .count ? 0 : 1)
        case .put(let put): put.wantsPrevious || put.value == nil ? 1 : 0
        case .delete(let delete): delete.range.reach + (delete.wantsPrevious ? 1 : 0)
        case .transaction(let transaction):
            transaction.conditions.reduce(0) { $0 + $1.range.reach }
                + max(Self.reach(of: transaction.success), Self.reach(of: transaction.failure))
        }
    }

    private static func reach(of operations: [Self]) -> Int { operations.reduce(0) { $0 + $1.reach } }
}

extension Tree.Condition {
    fileprivate var range: Tree.KeyRange {
        switch self {
        case .number(let range, _, _, _), .value(let range, _, _), .unchanged(let range, _): range
        }
    }
}

extension Tree.KeyRange {
    fileprivate var reach: Int { isSingleKey ? 0 : Tree.Limits.readRecords }
}
