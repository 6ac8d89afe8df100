import NIOCore

/// The part of a snapshot's stream that a piece belongs to.
enum ChunkKind: String, Sendable {
    /// Bytes of the snapshot's file.
    case file
    /// Whole log entries that the snapshot needs.
    case entries
}

/// A compressed piece of a snapshot or of a log.
struct Chunk: Sendable {
    /// The limit for a piece, uncompressed. Streams are cut into pieces of 1 MiB. A single entry may be longer, but not
    /// longer than a frame.
    static let rawBytesMax = (16 << 20) + (64 << 10)

    var kind: ChunkKind
    /// How many bytes it has uncompressed, and their CRC-32.
    var rawBytes: Int
    var checksum: UInt32
    /// The bytes as zlib has compressed them.
    var data: [UInt8]

    /// Compresses a piece.
    init(_ kind: ChunkKind, _ bytes: ByteBuffer, level: Int) throws(Zlib.Failure) {
        self.kind = kind
        rawBytes = bytes.readableBytes
        checksum = Zlib.checksum(bytes)
        data = try Zlib.compress(bytes, level: level)
    }

    /// A piece as it is stored in the database, unverified.
    init(stored kind: ChunkKind, rawBytes: Int, checksum: UInt32, data: [UInt8]) {
        self.kind = kind
        self.rawBytes = rawBytes
        self.checksum = checksum
        self.data = data
    }

    /// Decompresses the piece, and verifies its length and checksum.
    ///
    /// - Throws: `ArchiveError` with `damaged`.
    func bytes(_ place: @autoclosure () -> String) throws(ArchiveError) -> ByteBuffer {
        guard rawBytes >= 0, rawBytes <= Self.rawBytesMax else {
            throw ArchiveError(.damaged, "\(place()): invalid chunk size of \(rawBytes) bytes")
        }
        let bytes: ByteBuffer
        do { bytes = try Zlib.decompress(data, count: rawBytes) } catch {
            throw ArchiveError(.damaged, "\(place()): \(error)")
        }
        guard Zlib.checksum(bytes) == checksum else {
            throw ArchiveError(.damaged, "\(place()): the checksum of its bytes does not match")
        }
        return bytes
    }
}
