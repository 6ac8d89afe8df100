import NIOCore

extension Tree.Operation {
    /// Validates the rules that do not depend on the tree's state. The client calls this method before sending an
    /// operation, and the state machine calls it again.
    package func check() throws(Tree.Refusal) {
        var size = OperationSize()
        try size.add(self, depth: 0)
        guard case .transaction(let transaction) = self else { return }
        try WrittenKeys.check(transaction.success)
        try WrittenKeys.check(transaction.failure)
    }
}

/// Accumulates the size of an operation and checks the size against `Tree.Limits`.
private struct OperationSize {
    private typealias Limits = Tree.Limits

    private var count = 0
    private var bytes = 0
    private var rangeDeletes = 0

    mutating func add(_ operation: Tree.Operation, depth: Int) throws(Tree.Refusal) {
        try Limits.check(depth, "levels of transactions", atMost: Limits.depth, "depth")
        switch operation {
        case .read(let read): try add(read.range)
        case .put(let put): try add(put)
        case .delete(let delete):
            try add(delete.range)
            if !delete.range.isSingleKey { rangeDeletes += 1 }
            try Limits.check(rangeDeletes, "deletes of ranges", atMost: Limits.rangeDeletes, "rangeDeletes")
        case .transaction(let transaction):
            count +=
                (depth + 1) * (transaction.conditions.count + transaction.success.count + transaction.failure.count)
            try Limits.check(count, "reads and writes in a transaction", atMost: Limits.operations, "operations")
            for condition in transaction.conditions { try add(condition) }
            for next in transaction.success { try add(next, depth: depth + 1) }
            for next in transaction.failure { try add(next, depth: depth + 1) }
            try Limits.check(bytes, "bytes in a transaction", atMost: Limits.transactionBytes, "transactionBytes")
        }
    }

    private mutating func add(_ condition: Tree.Condition) throws(Tree.Refusal) {
        switch condition {
        case .number(let range, _, _, _), .unchanged(let range, _): try add(range)
        case .value(let range, _, let value):
            try add(range)
            bytes += value.readableBytes
        }
    }

    private mutating func add(_ range: Tree.KeyRange) throws(Tree.Refusal) {
        let longest = max(range.start.bytes.count, (range.end?.bytes.count ?? 0) - 1)
        try Limits.check(longest, "bytes in a key", atMost: Limits.keyBytes, "keyBytes")
        bytes += range.byteCount
    }

    private mutating func add(_ put: Tree.Put) throws(Tree.Refusal) {
        guard !put.key.bytes.isEmpty else { throw Tree.Refusal(.invalid, "the key is empty") }
        let valueBytes = put.value?.readableBytes ?? 0
        try Limits.check(put.key.bytes.count, "bytes in a key", atMost: Limits.keyBytes, "keyBytes")
        try Limits.check(valueBytes, "bytes in a value", atMost: Limits.valueBytes, "valueBytes")
        bytes += put.key.bytes.count + valueBytes + (put.lifetime?.byteCount ?? 0)
        switch put.lifetime {
        case .seconds(let seconds)?:
            guard seconds > 0 else { throw Tree.Refusal(.invalid, "a lifetime must be at least one second") }
            try Limits.check(seconds, "seconds of lifetime", atMost: Limits.lifetimeSeconds, "lifetimeSeconds")
        case .whileExists(let owner)?:
            try owner.check()
            guard owner.key != put.key else { throw Tree.Refusal(.invalid, "\(owner) can't be its own owner") }
        default: break
        }
    }
}

/// The keys that one branch of a transaction may write. Rejects the same duplicate writes as etcd.
private struct WrittenKeys {
    private var puts: Set<Tree.Key> = []
    private var deletes: Set<Tree.Key> = []
    private var ranges: [Tree.KeyRange] = []

    static func check(_ operations: [Tree.Operation]) throws(Tree.Refusal) {
        // Skip the duplicate check for the common case of a single put, to avoid allocating sets.
        if operations.count == 1, case .put = operations[0] { return }
        _ = try WrittenKeys(operations)
    }

    init(_ operations: [Tree.Operation]) throws(Tree.Refusal) {
        // As in etcd, ignore deletions of ranges without an upper bound when checking for conflicts with puts.
        for case .delete(let delete) in operations where delete.range.end != nil {
            if delete.range.isSingleKey { deletes.insert(delete.range.start) } else { ranges.append(delete.range) }
        }
        for case .transaction(let nested) in operations {
            let (success, failure) = (try WrittenKeys(nested.success), try WrittenKeys(nested.failure))
            for key in success.puts { try put(key) }
            for key in failure.puts.subtracting(success.puts) { try put(key) }
            deletes.formUnion(success.deletes.union(failure.deletes))
            ranges += success.ranges + failure.ranges
        }
        for case .put(let own) in operations { try put(own.key) }
    }

    /// Records a put, or throws if the key is already written. The error must not name the key, because callers iterate
    /// over sets, whose order differs between members.
    private mutating func put(_ key: Tree.Key) throws(Tree.Refusal) {
        if puts.insert(key).inserted, !deletes.contains(key), !ranges.contains(where: { $0.contains(key) }) { return }
        throw Tree.Refusal(.duplicateKey, "a transaction puts a key twice, or puts and deletes it")
    }
}
