import FlotillaWire
import NIOCore

/// A reason, other than a file system error, why a snapshot was not written.
package enum SnapshotRefusal: Error, Equatable {
    /// The caller cancelled the snapshot.
    case cancelled
    /// A part of the serialized state has this many bytes, which is more than a block can hold.
    case pieceTooLong(Int)
    /// The state machine reports that it needs an entry at an index that the snapshot does not cover.
    case liveIndexOutside(LogIndex)
    /// The metadata is too long, or could not be decoded again.
    case metadata
}

/// A background job that writes a member's snapshots and checkpoints, one file at a time.
package struct SnapshotWriter: Sendable {
    private let directory: SnapshotDirectory
    private let files: AsyncFiles

    /// Creates a writer for a directory, which must exist durably.
    package init(directory: SnapshotDirectory, files: AsyncFiles) {
        self.directory = directory
        self.files = files
    }

    /// Writes a file under a temporary name, syncs it, and durably renames it to its final name.
    ///
    /// This method keeps at most one block and one buffer in memory, and deletes the temporary file after an error. An
    /// existing file with the same name contains the same state, and is replaced. If only the sync of the directory
    /// fails, the file may exist under its final name. That is harmless, because the file is complete.
    ///
    /// - Parameters:
    ///   - metadata: must have the directory's cluster.
    ///   - live: the entries that the state machine still needs. The snapshot must cover all of these entries.
    ///   - sessions: the encoded client sessions, in blocks of at most 16 MiB + 64 KiB.
    ///   - salt: a random number, so that no block of another file is valid in this one.
    ///   - isCancelled: called before each block and before the end, on any thread.
    ///   - pieces: returns the next block of the state, of at most 16 MiB + 64 KiB; `nil` after the last block.
    /// - Throws: errors of `pieces`, `SnapshotRefusal`, or `StorageError`.
    package func write(
        _ metadata: SnapshotMetadata, kind: SnapshotKind, live: LiveIndexes, sessions: [ByteBuffer] = [],
        salt: UInt64, isCancelled: @Sendable () -> Bool = { false }, pieces: () async throws -> ByteBuffer?
    ) async throws -> SnapshotFile {
        precondition(metadata.cluster == directory.cluster, "a snapshot of another cluster")
        try Self.check(metadata, live)
        let name = SnapshotFile.name(kind, metadata.index, metadata.term)
        let temporary = directory.path(of: name + SnapshotFormat.temporarySuffix)
        do {
            try await asStorageError { () async throws(FileSystemError) in try await files.removeIfThere(temporary) }
            let length = try await fill(
                temporary, metadata, live: live, sessions: sessions, salt: salt, isCancelled: isCancelled,
                pieces: pieces)
            try await asStorageError { () async throws(FileSystemError) in
                try await files.durablyRename(temporary, to: directory.path(of: name), in: directory.path)
            }
            return SnapshotFile(
                directory: directory, kind: kind, index: metadata.index, term: metadata.term, bytes: length,
                liveCount: live.count)
        } catch {
            // Delete the temporary file to free its disk space. Ignore a failure, so that the original error is thrown;
            // the next startup deletes the file.
            _ = try? await files.removeIfThere(temporary)
            throw error
        }
    }

    /// Throws if a reader would reject a snapshot with this metadata and these live indexes. The check must precede the
    /// write, because the log that the snapshot replaces may be deleted before the snapshot is first read.
    private static func check(_ metadata: SnapshotMetadata, _ live: LiveIndexes) throws(SnapshotRefusal) {
        for index in [live.ascending.first, live.last] {
            if let index, index == .zero || index > metadata.index { throw .liveIndexOutside(index) }
        }
        var encoded = ByteBuffer()
        metadata.encode(into: &encoded)
        var reader = WireReader(encoded)
        guard encoded.readableBytes <= SnapshotFormat.metadataBytesMax,
            (try? SnapshotMetadata(from: &reader)) == metadata
        else { throw .metadata }
    }

    private func fill(
        _ path: String, _ metadata: SnapshotMetadata, live: LiveIndexes, sessions: [ByteBuffer], salt: UInt64,
        isCancelled: @Sendable () -> Bool, pieces: () async throws -> ByteBuffer?
    ) async throws -> UInt64 {
        let file = try await asStorageError { () async throws(FileSystemError) in
            try await files.open(path, [.write, .createNew])
        }
        let length: UInt64
        do {
            var sink = try await SnapshotFileWriter(metadata, salt: salt, into: file, files)
            try await appendLive(live, to: &sink, isCancelled)
            for piece in sessions { try await append(piece, .session, to: &sink) }
            try await appendState(pieces, to: &sink, isCancelled)
            length = try await sink.finish()
        } catch {
            // Ignore an error from closing the file, so that the original error is thrown.
            _ = try? await files.perform(.close(file))
            throw error
        }
        try await asStorageError { () async throws(FileSystemError) in try await files.perform(.close(file)) }
        return length
    }

    private func appendLive(
        _ live: LiveIndexes, to sink: inout SnapshotFileWriter, _ isCancelled: @Sendable () -> Bool
    ) async throws {
        var rest = live.count
        for piece in live.encodedPieces() {
            if isCancelled() { throw SnapshotRefusal.cancelled }
            let count = min(rest, LiveIndexes.pieceCount)
            rest -= count
            try await sink.appendBlock(.live, piece, liveIndexes: count)
        }
    }

    private func appendState(
        _ pieces: () async throws -> ByteBuffer?, to sink: inout SnapshotFileWriter, _ isCancelled: @Sendable () -> Bool
    ) async throws {
        while !isCancelled() {
            guard let piece = try await pieces() else { return }
            try await append(piece, .state, to: &sink)
        }
        throw SnapshotRefusal.cancelled
    }

    private func append(
        _ piece: ByteBuffer, _ kind: SnapshotBlockKind, to sink: inout SnapshotFileWriter
    ) async throws {
        guard piece.readableBytes <= SnapshotFormat.pieceBytesMax else {
            throw SnapshotRefusal.pieceTooLong(piece.readableBytes)
        }
        try await sink.appendBlock(kind, piece)
    }
}
