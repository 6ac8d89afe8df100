import FlotillaWire
import NIOCore

/// The kind of a block in a snapshot file. The blocks of a file are in the order of these numbers.
enum SnapshotBlockKind: UInt8, Sendable, CaseIterable {
    /// Indexes of log entries that the state machine still needs, as encoded by `LiveIndexes.encodedPieces()`.
    case live = 1
    /// Encoded client sessions.
    case session = 2
    /// A part of the serialized state machine.
    case state = 3
    /// The end of the file.
    case end = 255
}

/// The header of a block: 16 bytes, directly before the payload.
///
/// | offset | bytes | field |
/// | --- | --- | --- |
/// | 0 | 1 | kind |
/// | 1 | 3 | reserved, 0 |
/// | 4 | 4 | length of the payload, `SnapshotFormat.pieceBytesMax` at most |
/// | 8 | 4 | CRC32C of the payload |
/// | 12 | 4 | checksum of bytes 0 to 11 |
///
/// The last checksum is a CRC32C of the block's file offset (8 bytes) and bytes 0 to 11, with the file's seed as the
/// initial value. It covers the payload's checksum, so the whole block is valid only at this offset of this file.
struct SnapshotBlock: Equatable {
    static let byteCount = 16

    /// The raw value of the `SnapshotBlockKind`, which may be unknown to this release.
    var kind: UInt8
    var length: UInt32
    var payloadChecksum: UInt32

    init(_ kind: SnapshotBlockKind, payload: ByteBuffer) {
        self.kind = kind.rawValue
        length = UInt32(payload.readableBytes)
        payloadChecksum = payload.withUnsafeReadableBytes { Checksum.crc32c($0) }
    }

    /// The encoded header, and its checksum.
    func encoded(seed: UInt32, offset: UInt64) -> (bytes: ByteBuffer, checksum: UInt32) {
        var buffer = ByteBuffer()
        buffer.writeLittle(UInt32(kind))
        buffer.writeLittle(length)
        buffer.writeLittle(payloadChecksum)
        let checksum = Self.checksum(of: buffer, seed: seed, offset: offset)
        buffer.writeLittle(checksum)
        return (buffer, checksum)
    }

    /// Reads the header from `offset` of the file; `nil` if its checksum is wrong.
    static func load(
        from bytes: ByteBuffer, seed: UInt32, offset: UInt64
    ) -> (block: SnapshotBlock, checksum: UInt32)? {
        bytes.withUnsafeReadableBytes { bytes in
            guard bytes.count >= byteCount, let base = bytes.baseAddress else { return nil }
            let checksum = boundChecksum(base, count: 12, seed: seed, offset: offset)
            guard checksum == bytes.little(UInt32.self, at: 12) else { return nil }
            return (SnapshotBlock(checked: bytes), checksum)
        }
    }

    private init(checked bytes: UnsafeRawBufferPointer) {
        kind = bytes[0]
        length = bytes.little(UInt32.self, at: 4)
        payloadChecksum = bytes.little(UInt32.self, at: 8)
    }

    /// Returns whether the payload has the length and checksum that this header specifies.
    func matches(_ payload: ByteBuffer) -> Bool {
        payload.readableBytes == Int(length)
            && payload.withUnsafeReadableBytes { Checksum.crc32c($0) } == payloadChecksum
    }

    private static func checksum(of head: ByteBuffer, seed: UInt32, offset: UInt64) -> UInt32 {
        head.withUnsafeReadableBytes { bytes in
            guard let base = bytes.baseAddress else { return seed }
            return boundChecksum(base, count: bytes.count, seed: seed, offset: offset)
        }
    }
}
