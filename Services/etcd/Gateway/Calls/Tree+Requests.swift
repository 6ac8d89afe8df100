import EtcdMessages
import Flotilla
import Foundation
import NIOCore

// Translates etcd's requests into tree operations. Validation follows etcd's order, so a request with several faults
// gets the same error as from etcd.

extension Tree.KeyRange {
    init(key: Data, end: Data) throws {
        guard !key.isEmpty else { throw EtcdError.emptyKey }
        let (start, end) = (Tree.Key([UInt8](key)), [UInt8](end))
        if end.isEmpty { self.init(start) } else { self.init(from: start, to: end == [0] ? nil : Tree.Key(end)) }
    }
}

extension Tree.Read {
    init(_ request: RangeRequest) throws {
        self.init(
            try Tree.KeyRange(key: request.key, end: request.rangeEnd),
            request.countOnly ? .count : request.keysOnly ? .keys : .values, at: request.revision,
            limit: Int(min(max(0, request.limit), 1 << 40)))
        revisions = Self.span(request.minModRevision, request.maxModRevision)
        createRevisions = Self.span(request.minCreateRevision, request.maxCreateRevision)
        if case .UNRECOGNIZED(let number) = request.sortOrder { throw EtcdError.unknown(number, for: "sort_order") }
        let field: Tree.Order.Field =
            switch request.sortTarget {
            case .key: .key
            case .version: .version
            case .create: .createRevision
            case .mod: .revision
            case .value: .value
            case .UNRECOGNIZED(let number): throw EtcdError.unknown(number, for: "sort_target")
            }
        if content != .count, field != .key || request.sortOrder == .descend {
            order = Tree.Order(by: field, isDescending: request.sortOrder == .descend)
        }
    }

    /// Converts etcd's minimum and maximum revision filters to a range, where a maximum of 0 means no limit. An empty
    /// range is represented as `0...0`, because no key has revision 0.
    private static func span(_ lowest: Int64, _ highest: Int64) -> ClosedRange<Int64> {
        let highest = highest == 0 ? .max : highest
        return lowest <= highest ? lowest...highest : 0...0
    }

    var hasFilters: Bool { revisions != 0...Int64.max || createRevisions != 0...Int64.max }

    /// A read that counts all keys of the same range, ignoring the limit and the filters.
    var counting: Self { Self(range, .count, at: revision) }
}

extension Tree.Put {
    init(_ request: PutRequest) throws {
        guard !request.key.isEmpty else { throw EtcdError.emptyKey }
        if request.ignoreValue, !request.value.isEmpty { throw EtcdError.valueProvided }
        if request.ignoreLease, request.lease != 0 { throw EtcdError.leaseProvided }
        let lifetime: Tree.Lifetime = request.lease == 0 ? .forever : .lease(Tree.Lease(id: request.lease))
        self.init(
            Tree.Key([UInt8](request.key)), request.ignoreValue ? nil : request.value.buffer,
            lifetime: request.ignoreLease ? nil : lifetime, wantsPrevious: request.prevKv)
    }
}

extension Tree.Delete {
    init(_ request: DeleteRangeRequest) throws {
        self.init(try Tree.KeyRange(key: request.key, end: request.rangeEnd), wantsPrevious: request.prevKv)
    }
}

extension Tree.Condition {
    init(_ compare: Compare) throws {
        let range = try Tree.KeyRange(key: compare.key, end: compare.rangeEnd)
        let relation: Relation =
            switch compare.result {
            case .equal: .equal
            case .greater: .greater
            case .less: .less
            case .notEqual: .notEqual
            case .UNRECOGNIZED(let number): throw EtcdError.unknown(number, for: "compare.result")
            }
        switch compare.target {
        case .version: self = .number(range, .version, relation, compare.version)
        case .create: self = .number(range, .createRevision, relation, compare.createRevision)
        case .mod: self = .number(range, .revision, relation, compare.modRevision)
        case .lease: self = .number(range, .lease, relation, compare.lease)
        case .value: self = .value(range, relation, compare.value.buffer)
        case .UNRECOGNIZED(let number): throw EtcdError.unknown(number, for: "compare.target")
        }
    }
}

extension Tree.Transaction {
    /// Thrown if a range in a transaction has revision -1, whose meaning depends on whether the store has been
    /// compacted.
    struct UnresolvedRevision: Error {}

    /// Converts an etcd transaction. Each range becomes two operations: a count of its keys, and a read of its items.
    ///
    /// - Parameters:
    ///   - room: The maximum length of each of the transaction's lists.
    ///   - skipsRanges: Whether to replace the ranges with empty ranges, so that only their revisions are checked.
    init(_ request: TxnRequest, room: Int, skipsRanges: Bool = false) throws {
        let left = room - max(request.compare.count, request.success.count, request.failure.count)
        guard left >= 0 else { throw EtcdError.tooManyOperations }
        func translate(_ operation: RequestOp) throws -> [Tree.Operation] {
            switch operation.request {
            case .requestRange(let range)?:
                var read = try Tree.Read(range)
                if read.revision == -1 { throw UnresolvedRevision() }
                if skipsRanges { read.range.end = read.range.start }
                return [.read(read.counting), .read(read)]
            case .requestPut(let put)?: return [.put(try Tree.Put(put))]
            case .requestDeleteRange(let delete)?: return [.delete(try Tree.Delete(delete))]
            case .requestTxn(let nested)?: return [.transaction(try Self(nested, room: left))]
            case nil: throw EtcdError.keyNotFound
            }
        }
        self.init(
            if: try request.compare.map { try Tree.Condition($0) }, then: try request.success.flatMap(translate),
            else: try request.failure.flatMap(translate))
    }
}

extension Data {
    var buffer: ByteBuffer { withUnsafeBytes { ByteBuffer(bytes: $0) } }
}
