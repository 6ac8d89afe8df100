import FlotillaWire
import NIOCore

/// Receives a snapshot from another node, as the bytes of its file in order.
///
/// Call `begin`, then `append` until all bytes have arrived, `finish` to verify them, and `commit` to give the file its
/// final name. Until the rename in `commit`, the member's snapshots are unchanged. The unfinished file is deleted by
/// `abandon` or at the next startup. The last call on every receiver must be `commit` or `abandon`, and a receiver must
/// not be used concurrently.
package struct SnapshotReceiver: Sendable {
    /// The directory for the snapshot.
    package let directory: SnapshotDirectory
    /// The snapshot's last index, as declared by the sender.
    package let index: LogIndex
    /// The term of the snapshot's last entry, as declared by the sender.
    package let term: Term
    /// The length of the file, as declared by the sender.
    package let length: UInt64
    /// The number of bytes received so far, which is the offset at which the next chunk must begin.
    package private(set) var received: UInt64 = 0
    /// Whether `commit` has failed, but the snapshot may still exist under its final name after a restart.
    private(set) var mayExist = false

    private enum Stage {
        case receiving(OpenFile, AlignedMemory)
        /// Writing the file's cached data to disk, syncing the file or verifying it has failed. The file is closed, and
        /// its contents can't be trusted.
        case failed(StorageError)
        case verified(SnapshotFile, SnapshotMetadata)
        case ended
    }

    private let files: AsyncFiles
    private var stage: Stage

    /// Creates an empty temporary file for the snapshot, replacing any unfinished file for the same snapshot.
    ///
    /// - Parameters:
    ///   - length: the length of the file, as declared by the sender.
    ///   - limit: the maximum length to accept.
    /// - Throws: `tooLarge` if the length exceeds the limit, `corrupt` if the length is impossible for a snapshot or if
    ///   the index is 0.
    package static func begin(
        directory: SnapshotDirectory, index: LogIndex, term: Term, length: UInt64,
        limit: UInt64 = SnapshotReceiver.longest, files: AsyncFiles
    ) async throws(StorageError) -> SnapshotReceiver {
        let name = SnapshotFormat.incomingName(index, term)
        guard length <= min(limit, SnapshotFormat.fileBytesMax) else {
            throw StorageError(.tooLarge, "a snapshot of \(length) bytes, the limit is \(limit)")
        }
        guard length >= SnapshotFormat.fileBytesMin, index > .zero else {
            throw directory.corrupted(
                name, at: 0, kind: .fileLength, "\(length) bytes at index \(index) are not a valid snapshot")
        }
        let path = directory.path(of: name)
        let file = try await asStorageError { () async throws(FileSystemError) in
            try await files.removeIfThere(path)
            return try await files.open(path, [.write, .createNew])
        }
        return SnapshotReceiver(
            directory: directory, index: index, term: term, length: length, files: files, file: file)
    }

    /// The default limit on the length of a received snapshot file.
    package static let longest = SnapshotFormat.fileBytesMax

    private init(
        directory: SnapshotDirectory, index: LogIndex, term: Term, length: UInt64, files: AsyncFiles, file: OpenFile
    ) {
        self.directory = directory
        self.index = index
        self.term = term
        self.length = length
        self.files = files
        stage = .receiving(file, AlignedMemory(capacity: min(SnapshotFormat.transferBytes, Int(clamping: length))))
    }

    private var name: String { SnapshotFormat.incomingName(index, term) }
    private var path: String { directory.path(of: name) }

    /// Appends bytes to the file.
    ///
    /// The bytes are ignored unless `offset` equals `received`. The return value tells the sender where to continue.
    /// After an error, `received` is unchanged, and the same bytes can be sent again. The exception is an error that
    /// indicates that the disk has lost written data: every later call then throws the same error, and the caller must
    /// call `abandon`.
    ///
    /// - Returns: the number of bytes received so far.
    /// - Throws: `tooLarge` if the bytes exceed the declared length of the file.
    @discardableResult
    package mutating func append(at offset: UInt64, _ bytes: ByteBuffer) async throws(StorageError) -> UInt64 {
        if case .failed(let error) = stage { throw error }
        guard case .receiving(let file, let memory) = stage, offset == received else { return received }
        guard UInt64(bytes.readableBytes) <= length - received else {
            throw StorageError(.tooLarge, "a snapshot of \(length) bytes as announced has more of them")
        }
        var rest = bytes
        var end = received
        while let part = rest.readSlice(length: min(memory.capacity, rest.readableBytes)), part.readableBytes > 0 {
            memory.store(part)
            let target = end
            try await asStorageError { () async throws(FileSystemError) in
                try await files.perform(.write(file, at: target, count: part.readableBytes, from: memory))
            }
            try await writeOut(file, at: end, count: part.readableBytes)
            end += UInt64(part.readableBytes)
        }
        received = end
        return end
    }

    private mutating func writeOut(_ file: OpenFile, at offset: UInt64, count: Int) async throws(StorageError) {
        do throws(FileSystemError) {
            try await files.writeOut(file, at: offset, count: count)
        } catch {
            // Ignore an error from closing the file, so that the original error is thrown.
            _ = try? await files.perform(.close(file))
            stage = .failed(StorageError(error))
            throw StorageError(error)
        }
    }

    /// Makes the whole file durable and verifies every byte. The file keeps its temporary name.
    ///
    /// - Throws: `corrupt` if bytes are missing or wrong, or if the snapshot's cluster, index or term differs from the
    ///   declared value. Missing bytes can still be appended. After any other error, the caller must call `abandon`,
    ///   because a file can't be made durable after a failed sync.
    package mutating func finish() async throws(StorageError) -> SnapshotMetadata {
        switch stage {
        case .receiving(let file, _):
            guard received == length else {
                throw directory.corrupted(
                    name, at: received, kind: .fileLength, "\(received) of \(length) bytes have come")
            }
            do throws(StorageError) {
                return try await verify(file)
            } catch {
                stage = .failed(error)
                throw error
            }
        case .verified(_, let metadata): return metadata
        case .failed(let error): throw error
        case .ended: preconditionFailure("a receiver that has ended")
        }
    }

    private mutating func verify(_ file: OpenFile) async throws(StorageError) -> SnapshotMetadata {
        try await sync(file)
        var reader = try await SnapshotReader.open(name, in: directory, index: index, term: term, files: files)
        try await reader.use { (reader) async throws(StorageError) in try await reader.verify() }
        let verified = SnapshotFile(
            directory: directory, kind: .snapshot, index: index, term: term, bytes: length,
            liveCount: reader.liveCount)
        stage = .verified(verified, reader.metadata)
        return reader.metadata
    }

    private func sync(_ file: OpenFile) async throws(StorageError) {
        do throws(FileSystemError) {
            try await files.perform(.syncAll(file))
        } catch {
            // Ignore an error from closing the file, so that the sync error is thrown.
            _ = try? await files.perform(.close(file))
            throw StorageError(error)
        }
        try await asStorageError { () async throws(FileSystemError) in try await files.perform(.close(file)) }
    }

    /// Returns the indexes of the log entries that the received snapshot needs. Call this method only after `finish`
    /// has succeeded.
    package func liveIndexes() async throws(StorageError) -> LiveIndexes {
        guard case .verified(let file, _) = stage else { preconditionFailure("a snapshot that was not verified") }
        guard file.liveCount > 0 else { return LiveIndexes() }
        var reader = try await SnapshotReader.open(name, in: directory, index: index, term: term, files: files)
        return try await reader.use { (reader) async throws(StorageError) in try await reader.liveIndexes() }
    }

    /// Durably renames the file to its final name. Call this method only after `finish` has succeeded.
    ///
    /// If the rename or the directory sync fails, this method tries to delete the file under its final name. If that
    /// deletion fails too, `mayExist` becomes `true`.
    package mutating func commit() async throws(StorageError) -> SnapshotFile {
        guard case .verified(let file, _) = stage else { preconditionFailure("a snapshot that was not verified") }
        let path = path
        do throws(FileSystemError) {
            try await files.durablyRename(path, to: file.path, in: directory.path)
        } catch {
            do throws(FileSystemError) {
                try await files.removeIfThere(file.path)
                try await files.perform(.syncDirectory(path: directory.path))
            } catch { mayExist = true }
            throw StorageError(error)
        }
        stage = .ended
        return file
    }

    /// Deletes the unfinished file. If the deletion fails, the node deletes the file at its next startup.
    package mutating func abandon() async {
        switch stage {
        case .ended: return
        case .receiving(let file, _): _ = try? await files.perform(.close(file))
        case .failed, .verified: break
        }
        stage = .ended
        _ = try? await files.removeIfThere(path)
    }
}
