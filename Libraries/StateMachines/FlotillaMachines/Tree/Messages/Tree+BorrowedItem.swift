import FlotillaWire
import NIOCore

extension Tree {
    /// An item whose key and value are valid only inside the closure that receives the item.
    package struct BorrowedItem {
        package let key: UnsafeRawBufferPointer
        package let value: UnsafeRawBufferPointer
        package let version: Int64
        package let createRevision: Int64
        package let revision: Int64
        /// The ID of the key's lease, or 0 if the key has no lease.
        package private(set) var leaseID: Int64 = 0
    }
}

extension Tree.BorrowedItem {
    /// Decodes an encoded `Tree.Item` without copying its bytes, and advances `rest` past the item.
    init(from rest: inout UnsafeRawBufferPointer) throws(WireError) {
        (key, value) = try (rest.readBlock(), rest.readBlock())
        (version, createRevision, revision) = try (rest.readInteger(), rest.readInteger(), rest.readInteger())
        switch try rest.readInteger() as UInt8 {
        case 0: break
        case 1: leaseID = try rest.readInteger()
        case 2: _ = try rest.readInteger() as Int64
        case 3: _ = try rest.readBlock()
        case let tag: throw WireError(unknown: Tree.Lifetime.self, tag)
        }
    }

    fileprivate init(_ item: Tree.Item, key: UnsafeRawBufferPointer, value: UnsafeRawBufferPointer) {
        (self.key, self.value) = (key, value)
        (version, createRevision, revision) = (item.version, item.createRevision, item.revision)
        if case .lease(let lease) = item.lifetime { leaseID = lease.id }
    }
}

extension Tree.Item {
    package func lend<Value>(to body: (Tree.BorrowedItem) -> Value) -> Value {
        key.bytes.withUnsafeBytes { key in
            value.withUnsafeReadableBytes { body(Tree.BorrowedItem(self, key: key, value: $0)) }
        }
    }
}

extension UnsafeRawBufferPointer {
    private mutating func readBytes(_ length: Int) throws(WireError) -> Self {
        guard length <= count else { throw WireError(.truncated, "an item of a page is cut off") }
        let taken = Self(rebasing: self[..<length])
        self = Self(rebasing: self[length...])
        return taken
    }

    fileprivate mutating func readInteger<Number: FixedWidthInteger & BitwiseCopyable>() throws(WireError) -> Number {
        Number(littleEndian: try readBytes(MemoryLayout<Number>.size).loadUnaligned(as: Number.self))
    }

    fileprivate mutating func readBlock() throws(WireError) -> Self { try readBytes(Int(readInteger() as UInt32)) }
}
