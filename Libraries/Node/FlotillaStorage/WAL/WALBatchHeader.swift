import FlotillaWire

/// The header of a batch: 32 bytes at a file offset that is a multiple of 4096.
///
/// | offset | bytes | field |
/// | --- | --- | --- |
/// | 0 | 4 | `FBAT` |
/// | 4 | 4 | number of records; 0 in a seal (an empty batch) |
/// | 8 | 8 | batch number |
/// | 16 | 4 | length in bytes, with this header and without padding |
/// | 20 | 4 | checksum of the previous batch (0 for the first of a node) |
/// | 24 | 4 | CRC32C of the envelope checksums of all records, in order |
/// | 28 | 4 | checksum of bytes 0 to 27 |
///
/// The last checksum is a CRC32C of the batch's file offset (8 bytes) and bytes 0 to 27, with the file's seed as the
/// initial value.
struct WALBatchHeader: Equatable, Sendable {
    static let byteCount = 32
    private static let magic: UInt32 = 0x5441_4246

    var number: UInt64
    var recordCount: UInt32
    var length: UInt32
    var previousChecksum: UInt32
    var recordsChecksum: UInt32

    /// The size of the batch in the file, with its padding.
    var paddedLength: Int { AlignedMemory.roundUp(Int(length)) }

    /// Writes the header and returns its checksum.
    func store(to base: UnsafeMutableRawPointer, seed: UInt32, offset: UInt64) -> UInt32 {
        base.storeBytes(of: Self.magic.littleEndian, as: UInt32.self)
        base.storeBytes(of: recordCount.littleEndian, toByteOffset: 4, as: UInt32.self)
        base.storeBytes(of: number.littleEndian, toByteOffset: 8, as: UInt64.self)
        base.storeBytes(of: length.littleEndian, toByteOffset: 16, as: UInt32.self)
        base.storeBytes(of: previousChecksum.littleEndian, toByteOffset: 20, as: UInt32.self)
        base.storeBytes(of: recordsChecksum.littleEndian, toByteOffset: 24, as: UInt32.self)
        let checksum = boundChecksum(UnsafeRawPointer(base), count: 28, seed: seed, offset: offset)
        base.storeBytes(of: checksum.littleEndian, toByteOffset: 28, as: UInt32.self)
        return checksum
    }

    /// Reads the header at the start of `block`, which is at `offset` in its file. Returns `nil` if there is no valid
    /// header, or if the block is incomplete.
    static func load(
        from block: UnsafeRawBufferPointer, at offset: Int, seed: UInt32
    ) -> (header: WALBatchHeader, checksum: UInt32)? {
        guard block.count >= WALFormat.blockBytes, block.little(UInt32.self, at: 0) == magic,
            let base = block.baseAddress
        else { return nil }
        let checksum = boundChecksum(base, count: 28, seed: seed, offset: UInt64(offset))
        let header = WALBatchHeader(
            number: block.little(UInt64.self, at: 8), recordCount: block.little(UInt32.self, at: 4),
            length: block.little(UInt32.self, at: 16), previousChecksum: block.little(UInt32.self, at: 20),
            recordsChecksum: block.little(UInt32.self, at: 24))
        guard block.little(UInt32.self, at: 28) == checksum, header.number < UInt64.max, header.length >= byteCount
        else { return nil }
        return (header, checksum)
    }
}

/// Returns a CRC32C of the file offset and the bytes, with the file's seed as the initial value. The same bytes
/// therefore fail verification at any other offset, in any other file, and after the file is reused.
func boundChecksum(_ base: UnsafeRawPointer, count: Int, seed: UInt32, offset: UInt64) -> UInt32 {
    let bound = withUnsafeBytes(of: offset.littleEndian) { Checksum.crc32c($0, continuing: seed) }
    return Checksum.crc32c(base, count: count, continuing: bound)
}
