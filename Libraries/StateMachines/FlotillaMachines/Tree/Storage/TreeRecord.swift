import FlotillaMemory
import FlotillaWire
import NIOCore

/// One put or deletion of a key, stored in a single allocation. The record copies its bytes, so it does not retain a
/// log entry.
///
/// `@unchecked Sendable` is safe because a record is never modified after `init`.
struct TreeRecord: @unchecked Sendable {
    /// The kind of lifetime of a put, or the reason for a deletion.
    enum Kind: UInt8, Comparable {
        case lasting, leased, expiring, owned, deleted, expired, orphaned

        static func < (left: Kind, right: Kind) -> Bool { left.rawValue < right.rawValue }
    }

    struct Header {
        var revision: Int64
        var createRevision: Int64 = 0
        var version: Int64 = 0
        /// For a leased key, the lease ID. For a key with a time to live, the value of `Leases.clock`, a counter of
        /// seconds, at which the key expires.
        var holder: Int64 = 0
        /// Together with `skipPlace`, the history position of an earlier record of the same key, or 0 for none. Reads
        /// at an old revision follow this pointer to skip many records in one step.
        var skipRevision: Int64 = 0
        var skipPlace: UInt32 = 0
        var place: UInt32
        /// The original time to live of an expiring key.
        var seconds: UInt32 = 0
        fileprivate var keyEnd: UInt32 = 0
        fileprivate var valueEnd: UInt32 = 0
        fileprivate var ownerEnd: UInt32 = 0
        var kind: Kind

        init(_ kind: Kind, at position: Tree.Position) {
            self.kind = kind
            revision = position.revision
            place = position.place
        }
    }

    /// The header, followed by the key, the value and the owner's key. The header's end offsets are always within the
    /// allocation.
    private let storage: ManagedBuffer<Header, UInt8>

    init(_ header: Header, key: Tree.Key, value: ByteBuffer? = nil, owner: [UInt8] = []) {
        let valueEnd = key.bytes.count + (value?.readableBytes ?? 0)
        var header = header
        header.keyEnd = UInt32(key.bytes.count)
        header.valueEnd = UInt32(valueEnd)
        header.ownerEnd = UInt32(valueEnd + owner.count)
        storage = ManagedBuffer.create(minimumCapacity: valueEnd + owner.count) { _ in header }
        storage.withUnsafeMutablePointerToElements { start in
            func copy(_ bytes: UnsafeRawBufferPointer, to offset: Int) {
                UnsafeMutableRawBufferPointer(start: start + offset, count: bytes.count).copyMemory(from: bytes)
            }
            key.bytes.withUnsafeBytes { copy($0, to: 0) }
            value?.withUnsafeReadableBytes { copy($0, to: key.bytes.count) }
            owner.withUnsafeBytes { copy($0, to: valueEnd) }
        }
    }

    @inline(__always)
    private func withBytes<Value>(_ range: Range<UInt32>, _ body: (UnsafeRawBufferPointer) -> Value) -> Value {
        storage.withUnsafeMutablePointerToElements {
            body(UnsafeRawBufferPointer(start: $0 + Int(range.lowerBound), count: range.count))
        }
    }

    var header: Header { storage.header }
    var position: Tree.Position { Tree.Position(revision: header.revision, place: header.place) }
    var isPut: Bool { header.kind < .deleted }
    /// Whether the record is a put whose key is deleted automatically by a lease, a time to live or an owner.
    var isDependent: Bool { isPut && header.kind != .lasting }

    var key: Tree.Key { withBytes(0..<header.keyEnd) { Tree.Key(Array($0)) } }
    var value: ByteBuffer { withBytes(header.keyEnd..<header.valueEnd) { ByteBuffer(bytes: $0) } }
    var owner: Tree.Key { withBytes(header.valueEnd..<header.ownerEnd) { Tree.Key(Array($0)) } }

    /// The approximate memory use of the record, including its index entries.
    var byteCount: Int { Int(header.ownerEnd) + Self.overheadBytes }
    /// `byteCount` without the size of the value.
    var keyByteCount: Int { byteCount - Int(header.valueEnd - header.keyEnd) }
    static var overheadBytes: Int { 144 }

    func compareKey(to key: Tree.Key) -> Int { compare(0..<header.keyEnd, to: key) }
    func compareOwner(to key: Tree.Key) -> Int { compare(header.valueEnd..<header.ownerEnd, to: key) }

    func compareValue(to value: ByteBuffer) -> Int {
        withBytes(header.keyEnd..<header.valueEnd) { own in value.withUnsafeReadableBytes { ByteOrder.compare(own, $0) }
        }
    }

    @inline(__always)
    private func compare(_ range: Range<UInt32>, to key: Tree.Key) -> Int {
        withBytes(range) { own in key.bytes.withUnsafeBytes { ByteOrder.compare(own, $0) } }
    }

    private var lifetime: Tree.Lifetime {
        switch header.kind {
        case .leased: .lease(Tree.Lease(id: header.holder))
        case .expiring: .seconds(Int(header.seconds))
        case .owned: .whileExists(TreePath(key: owner))
        default: .forever
        }
    }

    /// The first bytes of the record, for prefetching during a scan. Records with adjacent keys are rarely adjacent in
    /// memory.
    var memory: MemoryRange { MemoryRange(of: storage, bytes: 384) }

    /// Returns an upper bound on the number of bytes that `encodeItem` writes.
    func itemByteCount(withValue: Bool) -> Int {
        Int(header.ownerEnd - (withValue ? 0 : header.valueEnd - header.keyEnd)) + 41
    }

    /// Writes the encoding of `item(withValue:)` without creating the item.
    func encodeItem(withValue: Bool, into buffer: inout ByteBuffer) {
        let header = header
        writeBlock(0..<header.keyEnd, into: &buffer)
        writeBlock(withValue ? header.keyEnd..<header.valueEnd : 0..<0, into: &buffer)
        buffer.write(numbers: header.version, header.createRevision, header.revision)
        lifetime.encode(into: &buffer)
    }

    private func writeBlock(_ part: Range<UInt32>, into buffer: inout ByteBuffer) {
        buffer.writeLittle(UInt32(part.count))
        withBytes(part) { buffer.writeRaw($0) }
    }

    /// Converts a put record into the item that clients receive.
    func item(withValue: Bool = true) -> Tree.Item {
        Tree.Item(
            key: key, value: withValue ? value : ByteBuffer(), version: header.version,
            createRevision: header.createRevision, revision: header.revision, lifetime: lifetime)
    }
}

extension TreeRecord: WireCodable {
    func encode(into buffer: inout ByteBuffer) {
        let header = header
        buffer.writeMultipleIntegers(
            header.kind.rawValue, header.revision, header.place, header.createRevision, header.version, header.holder,
            header.seconds, header.skipRevision, header.skipPlace, endianness: .little)
        for part in [0..<header.keyEnd, header.keyEnd..<header.valueEnd, header.valueEnd..<header.ownerEnd] {
            writeBlock(part, into: &buffer)
        }
    }

    init(from reader: inout WireReader) throws(WireError) {
        var header = Header(try reader.option(), at: try Tree.Position(from: &reader))
        header.createRevision = try reader.counter()
        header.version = try reader.counter()
        header.holder = try reader.integer()
        header.seconds = try reader.integer()
        header.skipRevision = try reader.counter()
        header.skipPlace = try reader.integer()
        guard header.skipRevision <= header.revision else { throw WireError(.malformed, "a record skips forward") }
        self.init(header, key: try reader.treeKey(), value: try reader.treeValue(), owner: try reader.treeKey().bytes)
    }
}
