import FlotillaWire
import NIOCore

extension Tree {
    /// A read, write or transaction that runs atomically and creates at most one revision.
    @_documentation(visibility: internal)
    public enum Operation: Equatable, Sendable {
        /// Reads a range of keys. The operation is rejected if the result exceeds the tree's read limits.
        indirect case read(Read)
        /// Stores a value under a key.
        case put(Put)
        /// Deletes a range of keys.
        case delete(Delete)
        /// Evaluates conditions and runs one of two lists of operations.
        case transaction(Transaction)
    }

    /// An operation that stores a value under a key.
    @_documentation(visibility: internal)
    public struct Put: Equatable, Sendable {
        /// The key to write, which must not be empty.
        public var key: Key
        /// The new value, or `nil` to keep the current value. With `nil`, the key must exist.
        public var value: ByteBuffer?
        /// The new lifetime, or `nil` to keep the current lifetime without restarting it. With `nil`, the key must
        /// exist.
        public var lifetime: Lifetime?
        /// Whether the outcome includes the item that the put replaced.
        public var wantsPrevious: Bool

        /// Creates a put. By default, the key never expires.
        public init(_ key: Key, _ value: ByteBuffer?, lifetime: Lifetime? = .forever, wantsPrevious: Bool = false) {
            (self.key, self.value, self.lifetime, self.wantsPrevious) = (key, value, lifetime, wantsPrevious)
        }
    }

    /// An operation that deletes a range of keys.
    @_documentation(visibility: internal)
    public struct Delete: Equatable, Sendable {
        /// The keys to delete.
        public var range: KeyRange
        /// The maximum number of keys to delete, in ascending key order, or 0 for no limit.
        public var limit: Int
        /// Whether the outcome includes the deleted items.
        public var wantsPrevious: Bool

        /// Creates an operation that deletes the keys in `range`.
        public init(_ range: KeyRange, limit: Int = 0, wantsPrevious: Bool = false) {
            (self.range, self.limit, self.wantsPrevious) = (range, limit, wantsPrevious)
        }
    }

    /// An operation that runs `success` if all conditions hold, and otherwise runs `failure`.
    ///
    /// A branch must not put a key twice, or both put and delete a key. As in etcd, deleting a range without an upper
    /// bound is exempt from this rule.
    @_documentation(visibility: internal)
    public struct Transaction: Equatable, Sendable {
        /// The conditions, which are evaluated against the state before the command.
        public var conditions: [Condition]
        /// The operations to run, in order, if all conditions hold.
        public var success: [Operation]
        /// The operations to run, in order, if any condition is false.
        public var failure: [Operation]

        /// Creates a transaction. A transaction without conditions always runs `success`.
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

    /// Decodes an operation and its nested operations.
    ///
    /// - Parameter room: The remaining number of conditions and operations that may be decoded.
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
    /// Creates the item that a transaction sees when reading its own uncommitted write. Returns `nil` unless
    /// `operation` puts a value.
    package init?(uncommitted operation: Tree.Operation) {
        guard case .put(let put) = operation, let value = put.value else { return nil }
        self.init(
            key: put.key, value: value, version: 0, createRevision: 0, revision: 0, lifetime: put.lifetime ?? .forever)
    }
}
