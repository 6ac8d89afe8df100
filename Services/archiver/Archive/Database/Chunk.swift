import NIOCore

/// The section of a snapshot that a chunk belongs to.
enum ChunkKind: String, Sendable {
    /// Bytes of the snapshot's file.
    case file
    /// Complete log entries that the snapshot's state refers to.
    case entries
}

/// A compressed part of a snapshot or of a log, as stored in one database row.
struct Chunk: Sendable {
    /// The maximum uncompressed size of a chunk. Data is normally split into chunks of 1 MiB. A single log entry may be
    /// larger, but never exceeds the size of a network frame.
    static let rawBytesMax = (16 << 20) + (64 << 10)

    var kind: ChunkKind
    /// The length and the CRC-32 of the uncompressed data.
    var rawBytes: Int
    var checksum: UInt32
    /// The zlib-compressed data.
    var data: [UInt8]

    /// Creates a chunk by compressing `bytes`.
    init(_ kind: ChunkKind, _ bytes: ByteBuffer, level: Int) throws(Zlib.Failure) {
        self.kind = kind
        rawBytes = bytes.readableBytes
        checksum = Zlib.checksum(bytes)
        data = try Zlib.compress(bytes, level: level)
    }

    /// Creates a chunk from the columns of a database row, without verifying them.
    init(stored kind: ChunkKind, rawBytes: Int, checksum: UInt32, data: [UInt8]) {
        self.kind = kind
        self.rawBytes = rawBytes
        self.checksum = checksum
        self.data = data
    }

    /// Decompresses the chunk, and verifies its length and checksum.
    ///
    /// - Throws: `ArchiveError` with `corrupted`.
    func bytes(_ place: @autoclosure () -> String) throws(ArchiveError) -> ByteBuffer {
        guard rawBytes >= 0, rawBytes <= Self.rawBytesMax else {
            throw ArchiveError(.corrupted, "\(place()): invalid chunk size of \(rawBytes) bytes")
        }
        let bytes: ByteBuffer
        do { bytes = try Zlib.decompress(data, count: rawBytes) } catch {
            throw ArchiveError(.corrupted, "\(place()): \(error)")
        }
        guard Zlib.checksum(bytes) == checksum else {
            throw ArchiveError(.corrupted, "\(place()): the checksum of its bytes does not match")
        }
        return bytes
    }
}
