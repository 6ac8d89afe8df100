import NIOCore

/// The layout of a bbolt database, which is a B+tree of buckets that are B+trees themselves. Integers are little-endian.
///
/// | item | fields, with sizes in bytes |
/// | --- | --- |
/// | page header | ID (8), kind (2), number of elements (2), number of overflow pages (4) |
/// | meta, in pages 0 and 1 | magic, version, page size, flags (4 each); root page, sequence, free list, page count, transaction ID, checksum (8 each) |
/// | branch element | key offset from the element (4), key length (4), child page (8) |
/// | leaf element | 1 for a bucket (4), key offset from the element, key length, value length (4 each) |
/// | bucket value | root page and sequence (8 each). With root 0, a leaf page follows |
enum BoltFormat {
    enum PageKind: UInt16 {
        case branch = 1
        case leaf = 2
        case meta = 4
    }

    static let magic: UInt32 = 0xed0c_daed
    static let version: UInt32 = 2
    /// The size of a page header, of an element and of a bucket value's header.
    static let headerBytes = 16
    /// The size of the meta fields without their checksum.
    static let metaBytes = 56

    /// Returns the FNV-1a hash of the meta fields.
    static func checksum(of meta: ByteBuffer) -> UInt64 {
        meta.readableBytesView.prefix(metaBytes).reduce(0xcbf2_9ce4_8422_2325) { ($0 ^ UInt64($1)) &* 0x100_0000_01b3 }
    }
}
