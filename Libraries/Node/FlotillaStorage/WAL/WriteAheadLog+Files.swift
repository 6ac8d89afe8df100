import DequeModule
import FlotillaWire
import NIOCore

/// How the log gets its files: it requests them ahead of time, opens them in order, begins each with a checkpoint, and
/// reuses or deletes those that are released.
extension WriteAheadLog {
    /// The delay between two attempts when the disk is full.
    package static var retryNanoseconds: UInt64 { 1_000_000_000 }

    /// To be called when a file is ready that was requested through `Handlers.prepare`.
    public func fileReady(_ file: PreparedFile) {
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

    /// To be called when a requested file could not be prepared. If the disk is full, the log requests it again every
    /// second. Any other error ends the log.
    public func preparationFailed(_ error: FileSystemError) {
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
        // Reported at every attempt. If the reports stop, the disk may have stalled.
        status.diskFull = true
        handlers.durable([], status)
        recycle()
        // If the prepared files are too short for the next record, the space that they take may be what is missing.
        let hasShortFiles = status.waitingForFile && !position.prepared.isEmpty
        if stopping || hasShortFiles { pump() }
        if !stopping { requestPreparation(delay: Self.retryNanoseconds) }
    }

    /// To be called when the files are deleted that `Handlers.remove` was called with. `count` must be the number of
    /// all of them.
    public func filesRemoved(_ count: Int) {
        precondition(count == removing.count, "files are gone that were not to be removed")
        for sequence in removing { position.lengths[sequence] = nil }
        removing = []
        // Other processes may take the freed space. Only the next attempt to prepare a file shows that there is room.
        status.diskFull = batchWithoutSpace != nil || status.diskFull && needsPreparedFile
        status.countFiles(at: position)
        guard failure == nil else { return }
        recycle()
        handlers.durable([], status)
        requestPreparation()
        // A log at its size limit makes no such attempt.
        if !preparing { setStatus(\.diskFull, batchWithoutSpace != nil) }
        pump()
    }

    /// To be called when released files could not be deleted. Some file systems need free space for that. Then the log
    /// tries again every second and reports a full disk each time. Any other error ends the log.
    public func removalFailed(_ error: FileSystemError) {
        guard failure == nil else { return }
        guard error.isOutOfSpace else {
            fail(StorageError(error))
            return
        }
        status.diskFull = true
        handlers.durable([], status)
        handlers.remove(removing, Self.retryNanoseconds)
    }

    /// Releases files, now that the batch with the `filesReleased` record is durable.
    func release(before oldest: UInt64) {
        releasing = nil
        guard oldest > position.oldestSequence, let current else { return }
        precondition(oldest <= current.header.sequence, "the release of a file that is still written")
        let released = Array(position.oldestSequence..<oldest)
        position.oldestSequence = oldest
        recycle(released)
    }

    /// Reuses released files until `maxPreparedFiles` are prepared, or fewer if the log exceeds its size limit.
    /// Deletes the rest.
    ///
    /// The oldest file goes first, and the next one only when it is gone. Otherwise a crash could leave a log with a
    /// missing file.
    func recycle(_ sequences: [UInt64] = []) {
        releasedFiles += sequences
        guard failure == nil, removing.isEmpty, reusing == nil, let oldest = releasedFiles.first else { return }
        let isAboveLimit = status.liveBytes > settings.maxTotalBytes
        // A reused file would keep the space that a batch needs.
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

    var needsPreparedFile: Bool { position.prepared.count < settings.preparedFiles }

    /// Requests a file if too few are prepared and the size limit allows it.
    ///
    /// - Parameter opening: the file that is about to become the current one.
    func requestPreparation(delay: UInt64 = 0, opening: UInt64? = nil) {
        // A new file would take the space that a batch needs.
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

    /// Whether there is a file that may be released. If there is none, waiting frees no space. That happens, for
    /// example, if the settings have changed and a single file is now longer than the limit for all.
    private func mayReleaseFiles(before opening: UInt64?) -> Bool {
        let written =
            opening ?? current?.header.sequence ?? position.resumption?.header.sequence ?? position.prepared.first?
            .sequence
            ?? position.nextSequence
        return position.lengths.keys.contains { $0 < written }
    }

    /// Whether a queued record releases files. Without a new file to write it to, the log would stay full for ever.
    private var mayExceedLimit: Bool {
        status.waitingForFile && queue.contains { if case .filesReleased = $0.record { true } else { false } }
    }

    /// Opens the next prepared file, or waits for one.
    func openNext() {
        let isTooShort = position.prepared.first.map { $0.length < leastFileBytes } ?? false
        // A file that is being prepared has a number behind those that would be dropped.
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

    /// Drops the prepared files, which have become too short for the checkpoint. Longer ones are prepared under the
    /// same numbers.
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
            // This also covers empty files in between, whose first batch was torn by a crash. They are released
            // together with this file.
            let closed = WALFileContents(sequence: header.sequence - 1, contents)
            contents.removeAll()
            handlers.durable([.fileClosed(closed)], status)
        }
        let isFresh = offset == UInt64(WALFormat.blockBytes)
        current = Current(file: file, header: header, seed: header.seed, offset: offset, isUsed: !isFresh)
        guard isFresh else { return }
        // If a crash tore the very first batch of the node, its file holds nothing. It is released like any other.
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
