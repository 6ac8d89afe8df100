import FlotillaWire
import NIOCore

extension Tree {
    /// A key in a tree, with its value and metadata.
    ///
    /// When a transaction reads its own uncommitted put, the item's version and both revisions are 0.
    public struct Item: Equatable, Sendable {
        /// The key as bytes.
        public var key: Key
        /// The stored value. Empty if the read requested only keys.
        public var value: ByteBuffer
        /// The number of puts since the key was created. A new key has version 1, even if the key existed earlier and
        /// was deleted.
        public var version: Int64
        /// The revision that created the key.
        public var createRevision: Int64
        /// The revision of the key's most recent put.
        public var revision: Int64
        /// The lifetime that was assigned to the key. For `seconds`, this is the original duration, not the remaining
        /// time.
        public var lifetime: Lifetime

        /// The key as a path.
        public var path: TreePath { TreePath(key: key) }

        package var byteCount: Int { key.bytes.count + value.readableBytes + lifetime.byteCount + 128 }
    }

    /// A rule that determines when a key is deleted automatically.
    public enum Lifetime: Equatable, Sendable {
        /// The key is never deleted automatically.
        case forever
        /// The key is deleted when the lease expires or is revoked. The put is rejected if the lease does not exist.
        case lease(Lease)
        /// The key expires the given number of seconds after the put.
        ///
        /// The key can be deleted late, for example after a leader change, but never early. The duration must be
        /// between 1 and ``Tree/Limits/lifetimeSeconds``.
        case seconds(Int)
        /// The key is deleted in the same revision as another key, its *owner*.
        ///
        /// The write is rejected unless the owner exists at the end of the put or transaction. A key cannot own itself.
        case whileExists(TreePath)

        var byteCount: Int { if case .whileExists(let owner) = self { owner.key.bytes.count } else { 0 } }
    }

    /// A reference to a lease, which keeps its attached keys alive as long as a client renews the lease.
    ///
    /// When the lease expires or is revoked, the tree deletes all attached keys in one revision.
    public struct Lease: Hashable, WireCodable {
        /// The lease's ID, a nonzero number chosen by the client.
        public var id: Int64

        /// Creates a reference to the lease with the given ID. This initializer does not grant a lease.
        public init(id: Int64) { self.id = id }
        public func encode(into buffer: inout ByteBuffer) { buffer.writeLittle(id) }
        public init(from reader: inout WireReader) throws(WireError) { id = try reader.integer() }
    }

    /// The duration and remaining time of an active lease.
    @_documentation(visibility: internal)
    public struct LeaseState: Equatable, Sendable {
        /// The lease that this state describes.
        public var lease: Lease
        /// The number of seconds for which the lease remains valid after each renewal.
        public var seconds: Int64
        /// The number of seconds until the lease expires unless it is renewed.
        public var secondsLeft: Int64
    }
}

extension Tree.Item {
    /// Creates a placeholder for a deleted key, for protocols that represent a deletion as an item.
    package init(deleted key: Tree.Key, at revision: Int64) {
        self.init(key: key, value: ByteBuffer(), version: 0, createRevision: 0, revision: revision, lifetime: .forever)
    }
}

extension Tree.Item: WireCodable {
    public func encode(into buffer: inout ByteBuffer) {
        buffer.write(treeKey: key)
        buffer.writeBlock(value)
        buffer.write(numbers: version, createRevision, revision)
        lifetime.encode(into: &buffer)
    }

    public init(from reader: inout WireReader) throws(WireError) {
        // Copy the value. A slice would keep the buffer of the whole reply in memory for as long as the client retains
        // the item, for example in a projection.
        try self.init(sharing: &reader)
        value = value.withUnsafeReadableBytes { ByteBuffer(bytes: $0) }
    }

    /// Decodes an item whose value shares memory with the reader's buffer.
    init(sharing reader: inout WireReader) throws(WireError) {
        self.init(
            key: try reader.treeKey(), value: try reader.treeValue(),
            version: try reader.counter(), createRevision: try reader.counter(), revision: try reader.counter(),
            lifetime: try Tree.Lifetime(from: &reader))
    }
}

extension Tree.Lifetime: WireCodable {
    public func encode(into buffer: inout ByteBuffer) {
        switch self {
        case .forever: buffer.write(tag: 0)
        case .lease(let lease): buffer.write(tag: 1, lease)
        case .seconds(let seconds): buffer.write(tag: 2, Int64(seconds))
        case .whileExists(let owner):
            buffer.write(tag: 3)
            buffer.write(treeKey: owner.key)
        }
    }

    public init(from reader: inout WireReader) throws(WireError) {
        switch try reader.tag() {
        case 0: self = .forever
        case 1: self = .lease(try Tree.Lease(from: &reader))
        case 2: self = .seconds(try reader.number())
        case 3: self = .whileExists(TreePath(key: try reader.treeKey()))
        case let tag: throw WireError(unknown: Self.self, tag)
        }
    }
}

extension Tree.LeaseState: WireCodable {
    public func encode(into buffer: inout ByteBuffer) {
        buffer.writeMultipleIntegers(lease.id, seconds, secondsLeft, endianness: .little)
    }

    public init(from reader: inout WireReader) throws(WireError) {
        self.init(
            lease: try Tree.Lease(from: &reader), seconds: try reader.counter(), secondsLeft: try reader.counter())
    }
}
