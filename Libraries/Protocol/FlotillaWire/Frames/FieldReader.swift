/// Reads consecutive little-endian fields from borrowed memory, as the counterpart of `FieldWriter`.
///
/// The reader performs the same checks as `WireReader` at a fraction of the cost, but must not outlive the memory.
struct FieldReader {
    private let bytes: UnsafeRawBufferPointer
    /// How many bytes were read.
    private(set) var count = 0

    init(_ bytes: UnsafeRawBufferPointer) { self.bytes = bytes }

    /// How many bytes have not been read yet.
    var remaining: Int { bytes.count &- count }

    @inline(__always)
    mutating func integer<Number: FixedWidthInteger>(as type: Number.Type = Number.self) throws(WireError) -> Number {
        let size = MemoryLayout<Number>.size
        guard remaining >= size, let base = bytes.baseAddress else { throw WireReader.truncated(size, left: remaining) }
        defer { count &+= size }
        return Number(littleEndian: base.loadUnaligned(fromByteOffset: count, as: type))
    }

    /// Reads one byte that must be 0 or 1.
    mutating func bool() throws(WireError) -> Bool { try WireReader.bool(try integer()) }

    @inline(__always)
    mutating func identifier<Identifier: UniqueIdentifier>() throws(WireError) -> Identifier {
        guard remaining >= 16 else { throw WireReader.truncated(16, left: remaining) }
        return Identifier(high: try integer(), low: try integer())
    }

    @inline(__always)
    mutating func index() throws(WireError) -> LogIndex {
        LogIndex(try WireReader.position(try integer(), as: "index"))
    }

    @inline(__always)
    mutating func term() throws(WireError) -> Term { Term(try WireReader.position(try integer(), as: "term")) }
}
