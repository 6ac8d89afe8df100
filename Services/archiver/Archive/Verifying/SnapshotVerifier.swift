import FlotillaStorage
import FlotillaWire
import NIOCore

/// Verifies a snapshot's stream incrementally: every byte of the file, every entry, and that the entries are the ones
/// that the file lists. It buffers at most one block of the file.
struct SnapshotVerifier {
    /// A digest that is equal for two snapshots of the same state, wherever and whenever they were written.
    struct State: Equatable {
        /// How many bytes of state there are, and their CRC-32.
        var bytes: UInt64 = 0
        var checksum: UInt32 = 0
        /// The indexes of the entries that the state needs, and the CRC-32 of those entries.
        var live = IndexSequence()
        var entriesChecksum: UInt32 = 0
    }

    /// The snapshot's metadata, once it has been read.
    var metadata: SnapshotMetadata? { decoder.metadata }
    /// The blocks of the snapshot file that have been decoded since the last call of `drainPieces`.
    private(set) var pieces: [SnapshotPiece] = []
    /// Whether the whole file has been read and verified.
    private(set) var isFileWhole = false
    /// The size of the entries read so far.
    private(set) var entryBytes: UInt64 = 0
    private(set) var state = State()
    /// The CRC-32 of all file bytes and entries that have been verified so far.
    private(set) var checksum: UInt32 = 0

    private let label: String
    private let length: UInt64
    private let keepsPieces: Bool
    private var decoder: SnapshotDecoder
    private var entries = IndexSequence()

    /// Creates a verifier for one snapshot.
    ///
    /// - Parameters:
    ///   - length: the length of the snapshot file, in bytes.
    ///   - label: the snapshot's name in error messages.
    ///   - keepsPieces: whether to keep the decoded blocks for `drainPieces`.
    init(length: UInt64, label: String, keepsPieces: Bool = false) {
        decoder = SnapshotDecoder(length: length)
        self.label = label
        self.length = length
        self.keepsPieces = keepsPieces
    }

    /// The number of entries verified so far, and the index of the last of them.
    var entryCount: UInt64 { entries.count }
    var lastEntry: LogIndex { entries.last }
    /// Whether the file lists entries that have not been read yet.
    var wantsEntries: Bool { entries.count < decoder.live.count }
    /// The number of log entries that the part of the snapshot file read so far refers to.
    var liveCount: UInt64 { decoder.live.count }
    /// The length of the snapshot file excluding its header and metadata. Valid once the metadata has been decoded.
    var bytesAfterMetadata: UInt64 { length - min(length, decoder.blocksStart) }

    /// Verifies the next bytes of the file.
    ///
    /// - Throws: `ArchiveError` with `corrupted`.
    mutating func verify(file bytes: ByteBuffer) throws(ArchiveError) {
        checksum = Zlib.checksum(bytes, continuing: checksum)
        decoder.append(bytes)
        do throws(StorageError) {
            while true {
                switch try decoder.next() {
                case .needsBytes: return
                case .end:
                    isFileWhole = true
                    return
                case .piece(let piece):
                    if case .state(let payload) = piece {
                        state.bytes += UInt64(payload.readableBytes)
                        state.checksum = Zlib.checksum(payload, continuing: state.checksum)
                    }
                    if keepsPieces { pieces.append(piece) }
                }
            }
        } catch { throw ArchiveError(.corrupted, "\(label): \(error.message)") }
    }

    /// Verifies the next log entries of the snapshot. `bytes` must not end in the middle of an entry.
    ///
    /// - Throws: `ArchiveError` with `corrupted`.
    mutating func verify(entries bytes: ByteBuffer) throws(ArchiveError) {
        guard isFileWhole else { throw ArchiveError(.corrupted, "\(label): entries before the end of its file") }
        checksum = Zlib.checksum(bytes, continuing: checksum)
        state.entriesChecksum = Zlib.checksum(bytes, continuing: state.entriesChecksum)
        entryBytes += UInt64(bytes.readableBytes)
        var rest = bytes
        while let (header, _) = try EntryReading.next(&rest, label) {
            guard header.index > entries.last || entries.count == 0 else {
                throw ArchiveError(.corrupted, "\(label): entry \(header.index) after entry \(entries.last)")
            }
            entries.append(header.index)
        }
    }

    /// Removes and returns the blocks that have been decoded since the last call.
    mutating func drainPieces() -> [SnapshotPiece] {
        defer { pieces = [] }
        return pieces
    }

    /// Checks, at the end of the stream, that the snapshot is complete, and returns its metadata.
    ///
    /// - Throws: `ArchiveError` with `corrupted` when something is missing.
    mutating func finish() throws(ArchiveError) -> SnapshotMetadata {
        guard isFileWhole, let metadata else { throw ArchiveError(.corrupted, "\(label): its file is incomplete") }
        guard entries == decoder.live else {
            throw ArchiveError(
                .corrupted,
                """
                \(label): the \(entries.count) stored entries do not match the \(decoder.live.count) that the snapshot \
                refers to
                """)
        }
        state.live = entries
        return metadata
    }
}

/// Regroups a stream of bytes into chunks of about 1 MiB.
struct PieceCutter {
    private let kind: ChunkKind
    private var gathered = ByteBuffer()

    init(_ kind: ChunkKind) { self.kind = kind }

    /// Appends bytes to the stream. If the stream consists of log entries, `bytes` must contain only complete entries.
    ///
    /// - Returns: the chunks that are now full.
    mutating func add(_ bytes: ByteBuffer) -> [ByteBuffer] {
        var full: [ByteBuffer] = []
        switch kind {
        case .entries:
            // Never cut within an entry.
            if gathered.readableBytes > 0, gathered.readableBytes + bytes.readableBytes > Zlib.pieceBytes {
                full.append(gathered)
                gathered = ByteBuffer()
            }
            gathered.writeImmutableBuffer(bytes)
        case .file:
            gathered.writeImmutableBuffer(bytes)
            while gathered.readableBytes >= Zlib.pieceBytes, let piece = gathered.readSlice(length: Zlib.pieceBytes) {
                full.append(piece)
            }
            gathered.discardReadBytes()
        }
        return full
    }

    /// Removes and returns the remaining bytes, which do not fill a chunk; `nil` if there are none.
    mutating func rest() -> ByteBuffer? {
        defer { gathered = ByteBuffer() }
        return gathered.readableBytes > 0 ? gathered : nil
    }
}
