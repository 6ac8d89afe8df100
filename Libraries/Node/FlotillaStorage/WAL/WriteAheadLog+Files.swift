import DequeModule
import FlotillaWire
import NIOCore

/// File management for the write-ahead log. The log requests preallocated files ahead of time, opens them in order,
/// begins each file with a checkpoint, and reuses or deletes the files that it no longer needs.
extension WriteAheadLog {
    /// The delay between two attempts when the disk is full.
    package static var retryNanoseconds: UInt64 { 1_000_000_000 }

    /// Adds a prepared file to the log. Call this method when a file that was requested through `Handlers.prepare` is
    /// ready.
    package func fileReady(_ file: PreparedFile) {
        precondition(file.sequence == position.nextSequence, "a file that was not asked for")
        preparing = false
        position.nextSequence += 1
        position.prepared.append(file)
        if let released = reusing { position.lengths[released] = nil }
        reusing = nil
        position.lengths[file.sequence] = file.length
        status.countFiles(at: position)
        setStatus(\.diskFull, batchWithoutSpace != nil)
        recycle()
        requestPreparation()
        pump()
    }

    /// Call this method when a requested file could not be prepared. If the disk is full, the log requests the file
    /// again every second. After any other error, the log fails permanently.
    package func preparationFailed(_ error: FileSystemError) {
        preparing = false
        guard failure == nil else { return }
        guard error.isOutOfSpace else {
            fail(StorageError(error))
            return
        }
        if let released = reusing {
            reusing = nil
            releasedFiles.insert(released, at: 0)
            removeReleasedFiles()
        }
        guard needsPreparedFile else { return }
        // Report the full disk at every attempt, so that the log's owner can distinguish a full disk from a stalled
        // disk.
        status.diskFull = true
        handlers.durable([], status)
        recycle()
        // If the prepared files are too short for the next record, let `pump` drop them. They may occupy the disk space
        // that a longer file needs.
        let hasShortFiles = status.waitingForFile && !position.prepared.isEmpty
        if stopping || hasShortFiles { pump() }
        if !stopping { requestPreparation(delay: Self.retryNanoseconds) }
    }

    /// Call this method after deleting the files that were passed to `Handlers.remove`. `count` must be the total
    /// number of those files.
    package func filesRemoved(_ count: Int) {
        precondition(count == removing.count, "files are gone that were not to be removed")
        for sequence in removing { position.lengths[sequence] = nil }
        removing = []
        // Don't clear `diskFull` while a prepared file is still needed. Other processes may take the freed space, so
        // only a successful preparation proves that space is available.
        status.diskFull = batchWithoutSpace != nil || status.diskFull && needsPreparedFile
        status.countFiles(at: position)
        guard failure == nil else { return }
        recycle()
        handlers.durable([], status)
        requestPreparation()
        // If no file is being prepared, for example because the log is at its size limit, no later preparation will
        // clear `diskFull`, so update the flag now.
        if !preparing { setStatus(\.diskFull, batchWithoutSpace != nil) }
        pump()
    }

    /// Call this method when the files that were passed to `Handlers.remove` could not be deleted. Some file systems
    /// need free space to delete a file. If the disk is full, the log retries every second and reports a full disk each
    /// time. After any other error, the log fails permanently.
    package func removalFailed(_ error: FileSystemError) {
        guard failure == nil else { return }
        guard error.isOutOfSpace else {
            fail(StorageError(error))
            return
        }
        status.diskFull = true
        handlers.durable([], status)
        handlers.remove(removing, Self.retryNanoseconds)
    }

    /// Reuses or deletes the files before sequence number `oldest`. Called when the batch with the `filesReleased`
    /// record is durable.
    func release(before oldest: UInt64) {
        releasing = nil
        guard oldest > position.oldestSequence, let current else { return }
        precondition(oldest <= current.header.sequence, "the release of a file that is still written")
        let released = Array(position.oldestSequence..<oldest)
        position.oldestSequence = oldest
        recycle(released)
    }

    /// Reuses released files, which the log no longer needs, until `maxPreparedFiles` files are prepared, or fewer if
    /// the log exceeds its size limit. Deletes the remaining released files.
    ///
    /// The files are processed one at a time, oldest first. Otherwise a crash could leave a gap in the sequence of
    /// files.
    func recycle(_ sequences: [UInt64] = []) {
        releasedFiles += sequences
        guard failure == nil, removing.isEmpty, reusing == nil, let oldest = releasedFiles.first else { return }
        let isAboveLimit = status.liveBytes > settings.maxTotalBytes
        // If a batch is waiting for disk space, delete the released files instead of reusing them, so that their space
        // is freed.
        guard batchWithoutSpace == nil,
            needsPreparedFile || !isAboveLimit && position.prepared.count < settings.maxPreparedFiles
        else {
            removeReleasedFiles()
            return
        }
        guard !preparing else { return }
        preparing = true
        reusing = oldest
        releasedFiles.removeFirst()
        handlers.prepare(wantedFile(released: oldest), 0)
    }

    private func removeReleasedFiles() {
        removing = releasedFiles
        releasedFiles = []
        handlers.remove(removing, 0)
    }

    /// Whether the log has a prepared file to continue in, so that the next file is not needed soon. Always `false` if
    /// the log is stopping or has failed, because the shutdown waits for the file that is being prepared.
    package var hasFileInReserve: Bool {
        !position.prepared.isEmpty && !status.waitingForFile && !stopping && failure == nil
    }

    var needsPreparedFile: Bool { position.prepared.count < settings.preparedFiles }

    /// Requests the preallocation of a file if too few files are prepared and the log's size limit allows another file.
    ///
    /// - Parameter opening: the sequence number of the file that is about to become the current file.
    func requestPreparation(delay: UInt64 = 0, opening: UInt64? = nil) {
        // Don't prepare a file while a batch is waiting for disk space, because the new file would take that space.
        guard failure == nil, batchWithoutSpace == nil, !preparing, !stopping || status.waitingForFile else { return }
        let wanted = wantedFile()
        let full =
            needsPreparedFile && status.liveBytes + (wanted.length ?? settings.fileBytes) > settings.maxTotalBytes
            && mayReleaseFiles(before: opening)
        setStatus(\.limitReached, full)
        guard needsPreparedFile, !full || mayExceedLimit else { return }
        preparing = true
        handlers.prepare(wanted, delay)
    }

    private func wantedFile(released: UInt64? = nil) -> WantedFile {
        let length = settings.fileBytes(repeating: nodeState.byteCount, next: nextRecordBytes)
        return WantedFile(
            sequence: position.nextSequence, released: released, length: length > settings.fileBytes ? length : nil)
    }

    /// The minimum length of the next file: its checkpoint and the next record must fit.
    var leastFileBytes: UInt64 { settings.leastFileBytes(repeating: nodeState.byteCount, next: nextRecordBytes) }

    private var nextRecordBytes: Int {
        guard let record = queue.first?.record else { return 0 }
        if case .entries(let entries) = record { return entries.bytes.readableBytes }
        return record.byteCount
    }

    /// Returns whether a file older than the current file exists, and could therefore be released. If there is no such
    /// file, waiting at the size limit would never free space. That happens, for example, if the settings have changed
    /// and a single file now exceeds `wal-max-total-bytes`.
    private func mayReleaseFiles(before opening: UInt64?) -> Bool {
        let written =
            opening ?? current?.header.sequence ?? position.resumption?.header.sequence ?? position.prepared.first?
            .sequence
            ?? position.nextSequence
        return position.lengths.keys.contains { $0 < written }
    }

    /// Whether the log may exceed its size limit, because a queued `filesReleased` record is waiting for a new file.
    /// Without the new file, that record could never be written, and the log would stay full permanently.
    private var mayExceedLimit: Bool {
        status.waitingForFile && queue.contains { if case .filesReleased = $0.record { true } else { false } }
    }

    /// Opens the next prepared file. If no suitable file is ready, the log waits until `fileReady` is called.
    func openNext() {
        let isTooShort = position.prepared.first.map { $0.length < leastFileBytes } ?? false
        // Drop the prepared files if they are too short for the next record. Wait while another file is being prepared,
        // because that file's sequence number follows theirs.
        if isTooShort, !preparing { dropPrepared() }
        guard !position.prepared.isEmpty, !(isTooShort && preparing) else {
            waitForFile()
            return
        }
        let next = position.prepared.removeFirst()
        setStatus(\.waitingForFile, false)
        open(next.header, offset: UInt64(WALFormat.blockBytes))
        requestPreparation(opening: next.sequence)
    }

    /// Drops the prepared files, which are too short for the checkpoint and the next record. Longer files are then
    /// prepared under the same sequence numbers.
    private func dropPrepared() {
        position.nextSequence = position.prepared.first?.sequence ?? position.nextSequence
        for file in position.prepared { position.lengths[file.sequence] = nil }
        position.prepared.removeAll()
        status.countFiles(at: position)
    }

    private func waitForFile() {
        setStatus(\.waitingForFile, true)
        // A log that is stopping waits for a file that is being prepared, but not for free disk space.
        if !(stopping && status.diskFull) { requestPreparation() }
        guard stopping, reusing == nil, status.diskFull || !preparing else { return }
        queue.removeAll()
        status.queuedBytes = 0
        pump()
    }

    func open(_ header: WALFileHeader, offset: UInt64) {
        submit(.open(path: path(header.sequence), mode.openOptions), .opening(header, offset: offset))
    }

    func path(_ sequence: UInt64) -> String { "\(settings.directory)/\(WALFormat.fileName(sequence))" }

    func opened(_ file: OpenFile, header: WALFileHeader, offset: UInt64) {
        if let current {
            close(current.file)
            // Report the closed file under the sequence number just before the new file's. Any files in between are
            // empty because a crash interrupted their first batch, and they are then released together with the closed
            // file.
            let closed = WALFileContents(sequence: header.sequence - 1, contents)
            contents.removeAll()
            handlers.durable([.fileClosed(closed)], status)
        }
        let isFresh = offset == UInt64(WALFormat.blockBytes)
        current = Current(file: file, header: header, seed: header.seed, offset: offset, isUsed: !isFresh)
        guard isFresh else { return }
        // If no oldest needed file is recorded yet, use the oldest existing file. That file is empty if a crash
        // interrupted the node's very first batch, but it must later be released like any other file.
        if position.oldestSequence == 0 {
            position.oldestSequence = min(header.sequence, position.lengths.keys.min() ?? header.sequence)
        }
        checkpoint = [.checkpointBegin(oldest: position.oldestSequence)]
        checkpoint.append(contentsOf: nodeState.records().map { .record($0) })
        checkpoint.append(.checkpointEnd(records: 0, checksum: 0))
        checkpointRecords = 0
        checkpointChecksum = 0
    }

    private func setStatus(_ field: WritableKeyPath<WALStatus, Bool>, _ value: Bool) {
        guard status[keyPath: field] != value else { return }
        status[keyPath: field] = value
        handlers.durable([], status)
    }
}
