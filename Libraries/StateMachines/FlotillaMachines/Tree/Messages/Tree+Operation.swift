import FlotillaWire
import NIOCore

extension Tree {
    /// Something that takes effect as a whole, in at most one revision.
    @_documentation(visibility: internal)
    public enum Operation: Equatable, Sendable {
        indirect case read(Read)
        case put(Put)
        case delete(Delete)
        case transaction(Transaction)
    }

    /// Stores a value.
    @_documentation(visibility: internal)
    public struct Put: Equatable, Sendable {
        public var key: Key
        /// `nil` keeps the value. The key must exist then.
        public var value: ByteBuffer?
        /// `nil` keeps the lifetime, which does not begin again. The key must exist then.
        public var lifetime: Lifetime?
        /// Whether the outcome has the item before.
        public var wantsPrevious: Bool

        public init(_ key: Key, _ value: ByteBuffer?, lifetime: Lifetime? = .forever, wantsPrevious: Bool = false) {
            (self.key, self.value, self.lifetime, self.wantsPrevious) = (key, value, lifetime, wantsPrevious)
        }
    }

    /// Deletes a range of keys.
    @_documentation(visibility: internal)
    public struct Delete: Equatable, Sendable {
        public var range: KeyRange
        /// Only so many keys, the first ones; 0 for all.
        public var limit: Int
        /// Whether the outcome has the deleted items.
        public var wantsPrevious: Bool

        public init(_ range: KeyRange, limit: Int = 0, wantsPrevious: Bool = false) {
            (self.range, self.limit, self.wantsPrevious) = (range, limit, wantsPrevious)
        }
    }

    /// Runs some operations if all conditions hold, and others if not. No key may be put twice, or put and deleted.
    @_documentation(visibility: internal)
    public struct Transaction: Equatable, Sendable {
        public var conditions: [Condition]
        public var success: [Operation]
        public var failure: [Operation]

        public init(if conditions: [Condition] = [], then success: [Operation], else failure: [Operation] = []) {
            (self.conditions, self.success, self.failure) = (conditions, success, failure)
        }
    }
}

extension Tree.Operation: WireCodable {
    public func encode(into buffer: inout ByteBuffer) {
        switch self {
        case .read(let read): buffer.write(tag: 1, read)
        case .put(let put):
            buffer.write(tag: 2)
            buffer.write(treeKey: put.key)
            buffer.writeBool(put.value != nil)
            if let value = put.value { buffer.writeBlock(value) }
            buffer.write(optional: put.lifetime)
            buffer.writeBool(put.wantsPrevious)
        case .delete(let delete):
            buffer.write(tag: 3, delete.range)
            buffer.write(number: delete.limit)
            buffer.writeBool(delete.wantsPrevious)
        case .transaction(let transaction):
            buffer.write(tag: 4)
            buffer.write(all: transaction.conditions)
            buffer.write(all: transaction.success)
            buffer.write(all: transaction.failure)
        }
    }

    public init(from reader: inout WireReader) throws(WireError) {
        var room = Tree.Limits.operations
        self = try Self.decode(from: &reader, depth: 0, room: &room)
    }

    /// - Parameter room: how many more conditions and operations are allowed.
    private static func decode(from reader: inout WireReader, depth: Int, room: inout Int) throws(WireError) -> Self {
        guard depth <= Tree.Limits.depth, room >= 0 else {
            throw WireError(.limit, "a transaction exceeds Tree.Limits.depth or Tree.Limits.operations")
        }
        switch try reader.tag() {
        case 1: return .read(try Tree.Read(from: &reader))
        case 2:
            return .put(
                Tree.Put(
                    try reader.treeKey(), try reader.bool() ? try reader.treeValue() : nil,
                    lifetime: try reader.optional(), wantsPrevious: try reader.bool()))
        case 3:
            return .delete(
                Tree.Delete(
                    try Tree.KeyRange(from: &reader), limit: try reader.number(), wantsPrevious: try reader.bool()))
        case 4:
            let conditions: [Tree.Condition] = try reader.all(limit: room)
            room -= conditions.count
            func next(_ reader: inout WireReader) throws(WireError) -> Self {
                room -= 1
                return try decode(from: &reader, depth: depth + 1, room: &room)
            }
            let success = try reader.list(limit: .max, next)
            return .transaction(
                Tree.Transaction(if: conditions, then: success, else: try reader.list(limit: .max, next)))
        case let tag: throw WireError(unknown: Self.self, tag)
        }
    }
}

extension Tree.Item {
    /// What a transaction sees of its own write; `nil` unless that puts a value.
    package init?(uncommitted operation: Tree.Operation) {
        guard case .put(let put) = operation, let value = put.value else { return nil }
        self.init(
            key: put.key, value: value, version: 0, createRevision: 0, revision: 0, lifetime: put.lifetime ?? .forever)
    }
}
