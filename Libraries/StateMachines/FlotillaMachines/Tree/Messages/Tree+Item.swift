import FlotillaWire
import NIOCore

extension Tree {
    /// A key with its value.
    public struct Item: Equatable, Sendable {
        public var key: Key
        public var value: ByteBuffer
        /// How often the key was put since it was created. The first put makes version 1.
        public var version: Int64
        /// The revision that created the key.
        public var createRevision: Int64
        /// The revision of its last put.
        public var revision: Int64
        /// The lifetime that it was given.
        public var lifetime: Lifetime

        /// The key as a path.
        public var path: TreePath { TreePath(key: key) }

        package var byteCount: Int { key.bytes.count + value.readableBytes + lifetime.byteCount + 128 }
    }

    /// When a key goes by itself.
    public enum Lifetime: Equatable, Sendable {
        /// Never.
        case forever
        /// When the lease ends.
        case lease(Lease)
        /// So many seconds after the put, and never earlier.
        case seconds(Int)
        /// In the revision in which this other key goes.
        case whileExists(TreePath)

        var byteCount: Int { if case .whileExists(let owner) = self { owner.key.bytes.count } else { 0 } }
    }

    /// A lease. It ends with all its keys unless it is renewed in time.
    public struct Lease: Hashable, WireCodable {
        /// Any number but 0. The client chooses it.
        public var id: Int64

        public init(id: Int64) { self.id = id }
        public func encode(into buffer: inout ByteBuffer) { buffer.writeLittle(id) }
        public init(from reader: inout WireReader) throws(WireError) { id = try reader.integer() }
    }

    /// A lease that has not ended.
    @_documentation(visibility: internal)
    public struct LeaseState: Equatable, Sendable {
        public var lease: Lease
        /// For how long each renewal holds.
        public var seconds: Int64
        public var secondsLeft: Int64
    }
}

extension Tree.Item {
    /// A delete, for protocols that show it as an item.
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
        // The value is copied. A slice would keep its whole page in memory, for as long as a projection has it.
        try self.init(sharing: &reader)
        value = value.withUnsafeReadableBytes { ByteBuffer(bytes: $0) }
    }

    /// The value is a slice of the reader's bytes.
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
