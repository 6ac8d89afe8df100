import FlotillaWire
import NIOCore

/// The verified contents of one block of a snapshot file.
package enum SnapshotPiece: Sendable, Equatable {
    /// The encoded indexes of log entries that the state machine still needs. The bytes have been verified, so passing
    /// them to `LiveIndexes.append(encoded:)` won't throw.
    case live(ByteBuffer)
    /// Client sessions.
    case session(ByteBuffer)
    /// A part of the serialized state machine, exactly as it was passed to the writer.
    case state(ByteBuffer)
}

/// Reads one snapshot file, and returns only data with a valid checksum.
///
/// The code that opens a reader must close it. Copies of a reader share the open file and its buffer, so they must not
/// be used concurrently. After an error, the reader is unchanged and the call can be repeated. A repeated call reports
/// the same corruption again.
package struct SnapshotReader: Sendable {
    /// The metadata of the snapshot.
    package let metadata: SnapshotMetadata
    /// The length of the file in bytes.
    package let byteCount: UInt64
    /// The number of log entries that the snapshot covers but the state machine still needs.
    package let liveCount: Int

    private let directory: SnapshotDirectory
    private let name: String
    private let end: SnapshotEnd
    private let seed: UInt32
    private let blocksStart: UInt64
    private var bytes: SnapshotBytes
    private var progress: Progress

    /// The offset of the next block, and the totals of the blocks that have been read so far.
    private struct Progress {
        var offset: UInt64
        var tally = SnapshotTally()
        var kind = SnapshotBlockKind.live
        var lastLive = LogIndex.zero
    }

    /// Opens a snapshot and verifies its header, metadata and end block.
    ///
    /// - Throws: `corrupt` if one of these parts is corrupted or if the metadata does not match the file name, and
    ///   `version` for an unsupported format.
    package static func open(_ file: SnapshotFile, files: AsyncFiles) async throws(StorageError) -> SnapshotReader {
        try await open(file.name, in: file.directory, index: file.index, term: file.term, files: files)
    }

    static func open(
        _ name: String, in directory: SnapshotDirectory, index: LogIndex, term: Term, files: AsyncFiles
    ) async throws(StorageError) -> SnapshotReader {
        var bytes = try await SnapshotBytes.open(name, in: directory, files: files)
        do throws(StorageError) {
            let opening = try await SnapshotSummary(name, in: directory, &bytes)
            try opening.check(cluster: directory.cluster, index: index, term: term)
            return SnapshotReader(name, in: directory, opening, bytes)
        } catch {
            // Ignore an error from closing the file, so that the original error is thrown.
            _ = try? await bytes.close()
            throw error
        }
    }

    private init(
        _ name: String, in directory: SnapshotDirectory, _ opening: SnapshotSummary, _ bytes: SnapshotBytes
    ) {
        self.name = name
        self.directory = directory
        self.bytes = bytes
        metadata = opening.metadata
        byteCount = bytes.size
        liveCount = opening.liveCount
        end = opening.end
        seed = opening.seed
        blocksStart = opening.blocksStart
        progress = Progress(offset: opening.blocksStart)
    }

    /// Opens a snapshot, calls `body`, and closes the file even if `body` throws.
    package static func with<Value>(
        _ file: SnapshotFile, files: AsyncFiles, _ body: (inout SnapshotReader) async throws(StorageError) -> Value
    ) async throws(StorageError) -> Value {
        var reader = try await open(file, files: files)
        return try await reader.use(body)
    }

    /// Calls `body` with the reader, and closes the file even if `body` throws.
    mutating func use<Value>(
        _ body: (inout SnapshotReader) async throws(StorageError) -> Value
    ) async throws(StorageError) -> Value {
        let value: Value
        do throws(StorageError) {
            value = try await body(&self)
        } catch {
            // Ignore an error from closing the file, so that the original error is thrown.
            _ = try? await close()
            throw error
        }
        try await close()
        return value
    }

    /// The file offset of the next block. After an error, this is the offset of the corrupted block.
    var offset: UInt64 { progress.offset }

    /// Closes the file. The reader must not be used after that.
    package func close() async throws(StorageError) { try await bytes.close() }
}

// MARK: - Blocks

extension SnapshotReader {
    /// Returns the contents of the next block, or `nil` after the last block. The live indexes come first, then the
    /// sessions, and then the state.
    ///
    /// The snapshot is known to be complete only after this method has returned `nil`.
    package mutating func nextPiece() async throws(StorageError) -> SnapshotPiece? {
        let offset = progress.offset
        guard offset < byteCount - UInt64(SnapshotEnd.byteCount) else {
            guard progress.tally == end.tally else {
                throw corrupted(at: offset, kind: .snapshotEnd, "the blocks are not those that its end block counts")
            }
            return nil
        }
        let (kind, block, checksum) = try await nextBlock(at: offset)
        let span = SnapshotBlock.byteCount + Int(block.length)
        let payload = try await bytes.read(at: offset + UInt64(SnapshotBlock.byteCount), count: Int(block.length))
        guard block.matches(payload) else {
            throw corrupted(at: offset, length: span, "the checksum of a block's payload does not match")
        }
        var next = progress
        next.offset += UInt64(span)
        next.kind = kind
        next.tally.add(kind, checksum: checksum)
        let piece = try piece(kind, payload, at: offset, &next)
        progress = next
        return piece
    }

    /// Reads and checks the header of the block at `offset`. The block must end before the end block.
    private mutating func nextBlock(
        at offset: UInt64
    ) async throws(StorageError) -> (kind: SnapshotBlockKind, block: SnapshotBlock, checksum: UInt32) {
        let room = byteCount - UInt64(SnapshotEnd.byteCount) - offset
        guard room >= SnapshotBlock.byteCount else { throw corrupted(at: offset, "too few bytes remain for a block") }
        let head = try await bytes.read(at: offset, count: SnapshotBlock.byteCount)
        guard let (block, checksum) = SnapshotBlock.load(from: head, seed: seed, offset: offset) else {
            throw corrupted(at: offset, "the checksum of a block's head does not match")
        }
        guard let kind = SnapshotBlockKind(rawValue: block.kind) else {
            throw StorageError(
                .version,
                "\(directory.path(of: name)) has a block of kind \(block.kind), which this program does not know")
        }
        guard kind != .end, kind.rawValue >= progress.kind.rawValue else {
            throw corrupted(at: offset, "a block of kind \(kind) after one of kind \(progress.kind)")
        }
        guard Int(block.length) <= SnapshotFormat.pieceBytesMax,
            UInt64(block.length) <= room - UInt64(SnapshotBlock.byteCount)
        else { throw corrupted(at: offset, "a block of \(block.length) bytes does not fit") }
        return (kind, block, checksum)
    }

    private func piece(
        _ kind: SnapshotBlockKind, _ payload: ByteBuffer, at offset: UInt64, _ next: inout Progress
    ) throws(StorageError) -> SnapshotPiece {
        switch kind {
        case .state: return .state(payload)
        case .session: return .session(payload)
        case .live:
            try count(payload, at: offset, &next)
            return .live(payload)
        case .end: throw corrupted(at: offset, "an end block before the end")
        }
    }

    /// Validates and counts the live indexes in one block. The indexes must ascend across all blocks, and must not
    /// exceed the snapshot's last index.
    private func count(
        _ payload: ByteBuffer, at offset: UInt64, _ next: inout Progress
    ) throws(StorageError) {
        var live = LiveIndexes()
        do { try live.append(encoded: payload) } catch { throw corrupted(at: offset, error.message) }
        guard let first = live.ascending.first, first > next.lastLive, let last = live.last, last <= metadata.index
        else { throw corrupted(at: offset, "live indexes that do not ascend, or that are above the snapshot") }
        next.lastLive = last
        next.tally.liveIndexes += UInt64(live.count)
    }

    private func corrupted(
        at offset: UInt64, length: Int = 0, kind: Corruption.Kind = .snapshotBlock, _ reason: String
    ) -> StorageError {
        directory.corrupted(name, at: offset, length: UInt64(length), kind: kind, reason)
    }
}

// MARK: - Whole files

extension SnapshotReader {
    /// Verifies every byte from the first block to the end of the file, and then rewinds the reader to the first block.
    package mutating func verify() async throws(StorageError) {
        rewind()
        while try await nextPiece() != nil {}
        rewind()
    }

    /// Returns the indexes of all log entries that the state machine still needs, without reading the state. Then
    /// rewinds the reader to the first block.
    package mutating func liveIndexes() async throws(StorageError) -> LiveIndexes {
        rewind()
        var live = LiveIndexes()
        while progress.tally.livePieces < end.tally.livePieces, case .live(let piece)? = try await nextPiece() {
            do { try live.append(encoded: piece) } catch { throw corrupted(at: progress.offset, error.message) }
        }
        guard live.count == liveCount, progress.tally.livePieces == end.tally.livePieces else {
            throw corrupted(
                at: progress.offset, kind: .snapshotEnd, "\(live.count) live indexes instead of \(liveCount)")
        }
        rewind()
        return live
    }

    private mutating func rewind() { progress = Progress(offset: blocksStart) }

    /// Returns up to `count` raw bytes of the file, to send to another node. Returns at most 1 MiB, and an empty buffer
    /// if `offset` is at or past the end of the file. The bytes are not verified, because the receiver verifies them.
    package mutating func read(at offset: UInt64, count: Int) async throws(StorageError) -> ByteBuffer {
        guard offset < byteCount, count > 0 else { return ByteBuffer() }
        let rest = Int(clamping: byteCount - offset)
        return try await bytes.read(at: offset, count: min(count, rest, SnapshotFormat.transferBytes))
    }
}
