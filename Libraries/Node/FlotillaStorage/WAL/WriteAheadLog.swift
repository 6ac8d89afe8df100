import DequeModule
import FlotillaWire
import NIOCore

/// The write-ahead log of a node. The log makes the records of all the node's members durable.
///
/// **Files.** The log is a sequence of preallocated files, numbered from 1. A `WALFilePreparer` fills each file before
/// the first batch is written to the file, so that later syncs have no metadata to write. A file begins with a
/// checkpoint: the latest state that only the log holds, such as terms, votes and tombstones (see `WALNodeState`). So
/// older files can be deleted as soon as their entries are stored elsewhere. This checkpoint has nothing to do with the
/// checkpoints of state machines, which `SnapshotSet` keeps.
///
/// **Records and batches.** `append` queues records. The log writes them in batches, one at a time. Records that arrive
/// during a write go into the next batch, so batches grow with the load and no timer delays a record. Checksums and
/// batch numbers let `WALReader` tell a torn write from corruption.
///
/// **Durability.** A batch becomes durable as a whole, when its write and, depending on the `WALWriteMode`, its sync
/// have succeeded. Only then does the log call `Handlers.durable` with the records that the batch made durable. After
/// an idle period, the log writes a seal, an empty batch which proves that the batch before it was durable.
///
/// **Releasing files.** When a file is full, the log reports which members have entries in it
/// (`DurableNotice.fileClosed`). Once these entries are in segments, covered by snapshots or written again to a later
/// file, the owner of the log appends `WALRecord.filesReleased`. As soon as that record is durable, the log reuses the
/// released files, or deletes them if enough files are prepared.
///
/// **Failures.** The log fails permanently at the first failed write or sync. A later sync could report success
/// although data is lost, so the log neither retries nor confirms anything after it. The only exception is a full disk:
/// see `WriteAheadLog+DiskFull.swift`.
///
/// One thread drives the log, and no call blocks. The owner passes the completion of each file operation to `complete`.
package final class WriteAheadLog {
    /// The file that the log writes to.
    struct Current {
        var file: OpenFile
        var header: WALFileHeader
        var seed: UInt32
        var offset: UInt64
        /// Whether the file contains records other than its initial checkpoint.
        var isUsed: Bool
    }

    /// The purpose of the file operation that is in flight. The log runs only one operation at a time, apart from
    /// closing files.
    enum Step {
        case opening(WALFileHeader, offset: UInt64)
        case writing(BatchInFlight)
        case syncing(BatchInFlight)
        /// A prepared file is truncated to free disk space.
        case truncating
    }

    /// A batch that is being written or synced.
    struct BatchInFlight {
        var bytes: Int
        var records: UInt32
        var checksum: UInt32
        var nanoseconds: UInt64 = 0
    }

    /// A record in the queue.
    enum Queued {
        /// A record of entries, or a part of a record that is too long for one batch. `isLast` is `true` for a whole
        /// record and for the last part.
        case entries(EntriesRecord, isLast: Bool)
        /// Any record other than entries. Such records are rare, and are boxed so that queue elements are small and
        /// cheap to move.
        indirect case other(WALRecord)

        var record: WALRecord {
            switch self {
            case .entries(let entries, _): .entries(entries)
            case .other(let record): record
            }
        }
    }

    let settings: WALSettings
    let mode: WALWriteMode
    let fileSystem: any FileSystem
    let handlers: Handlers

    var position: WALPosition
    var nodeState: WALNodeState
    var current: Current?
    var step: (token: UInt64, step: Step)?
    var closing: Set<UInt64> = []
    var nextToken: UInt64 = 0

    var queue: Deque<Queued> = []
    /// How many appended records have left the queue.
    var taken: UInt64 = 0
    /// The items of the current file's checkpoint (the copy of the node's state at the start of the file) that have not
    /// been written yet.
    var checkpoint: Deque<WALItem> = []
    var checkpointRecords: UInt32 = 0
    var checkpointChecksum: UInt32 = 0
    var builder: WALBatchBuilder
    var collector = NoticeCollector()
    /// The members with entries in the current file.
    var contents: WALFileTally
    /// Set if the batch in flight contains a `filesReleased` record. The files before this sequence number are released
    /// when that batch is durable.
    var releasing: UInt64?
    /// The batch for which the disk had no space, until that batch is durable. `builder` still holds the batch's bytes,
    /// so no other batch can be assembled.
    var batchWithoutSpace: BatchInFlight?
    /// Whether a prepared file was removed from `position.prepared` to free space for `batchWithoutSpace`, but has not
    /// been truncated yet. The file's sequence number is `position.nextSequence`.
    var isTruncationDue = false
    /// Whether the last batch was a seal, an empty batch which proves that the previous batch was durable.
    var sealed: Bool

    var preparing = false
    /// The sequence numbers of files that are no longer needed and are not yet being reused or deleted, in ascending
    /// order.
    var releasedFiles: [UInt64] = []
    /// The sequence numbers of the files that are being deleted.
    var removing: [UInt64] = []
    /// The sequence number of the obsolete file that is being prepared for reuse.
    var reusing: UInt64?
    var stopping = false
    var started = false

    /// Sizes, counts and problems of the log.
    package internal(set) var status: WALStatus
    /// Why the log has failed; `nil` while it works.
    package internal(set) var failure: StorageError?
    /// Whether the log has closed all its files, after `stop` or a failure.
    package internal(set) var isStopped = false

    /// Creates a log that continues at the position that recovery has found. The log does nothing until `start` is
    /// called.
    ///
    /// - Parameters:
    ///   - mode: the result of `settings.resolveWriteMode`.
    ///   - fileSystem: the file system to write to. Its completions must be passed to `complete`, but never from inside
    ///     a call to the log. A `CompletionQueue` can buffer the completions until that call has returned.
    package init(
        settings: WALSettings, mode: WALWriteMode, start: WALStart, fileSystem: any FileSystem, handlers: Handlers
    ) {
        self.settings = settings
        self.mode = mode
        self.fileSystem = fileSystem
        self.handlers = handlers
        position = start.position
        nodeState = start.nodeState
        contents = start.position.contents
        sealed = start.position.resumption?.sealed ?? true
        builder = WALBatchBuilder(capacity: settings.batchLimit + WALFormat.blockBytes)
        status = start.status
    }

    /// Starts the log: reopens the last file if writing can resume there, and requests preallocated files.
    package func start() {
        precondition(!started, "a log that is started twice")
        started = true
        recycle(position.released)
        position.released = []
        requestPreparation()
        if let resumption = position.resumption { open(resumption.header, offset: resumption.offset) }
    }

    /// Queues records, and starts writing them immediately if no batch is in flight.
    ///
    /// Each record must belong to a member that an earlier record created, or to no member.
    @_specialize(exported:false,where Records == [WALRecord])
    package func append<Records: Sequence<WALRecord>>(_ records: Records) {
        guard failure == nil, !stopping else { return }
        for record in records {
            if case .entries(let entries) = record { enqueue(entries) } else { queue.append(.other(record)) }
        }
        pump()
    }

    /// Stops repeating the tombstones of these deleted members in new log files. The members' files must already be
    /// deleted, and no further records of these members may be appended.
    package func forgetDeletions(_ servers: [ServerUID]) { nodeState.forgetDeletions(servers) }

    /// Writes a seal, an empty batch which proves that the previous batch was durable. Call this method when there has
    /// been nothing to write for a while. Without a seal, corruption of the last batch would look like a torn write.
    package func idle() {
        guard failure == nil, step == nil, batchWithoutSpace == nil, !stopping else { return }
        writeSealIfNeeded()
    }

    /// Whether calling `idle` would write a seal, the empty batch which proves that the previous batch was durable.
    package var wantsSeal: Bool {
        failure == nil && step == nil && batchWithoutSpace == nil && !sealed && current != nil
    }

    /// Writes the queued records and a final empty batch (a seal), closes the file and sets `isStopped`. If the disk is
    /// full, the log drops the records that it can't write. Those records have not been reported as durable.
    package func stop() {
        guard !stopping else { return }
        stopping = true
        pump()
    }

    /// Handles the completion of an operation that the log submitted to its file system.
    package func complete(_ completion: FileCompletion) {
        if closing.remove(completion.token) != nil {
            // Ignore an out-of-space error from closing a file, because all data that the log has reported as durable
            // was already synced.
            if case .failure(let error) = completion.result, !error.isOutOfSpace { fail(StorageError(error)) }
            finishIfDone()
            return
        }
        guard let (token, step) = step, token == completion.token else {
            preconditionFailure("a completion for an operation that the log did not submit")
        }
        self.step = nil
        switch completion.result {
        case .failure(let error) where error.isOutOfSpace && canRetry(step): outOfSpace(step)
        case .failure(let error):
            fail(StorageError(error))
            closeAfterFailure()
        case .success(let value): advance(step, value, nanoseconds: completion.nanoseconds)
        }
    }

    @inline(__always)
    private func enqueue(_ entries: EntriesRecord) {
        status.queuedBytes += entries.bytes.readableBytes
        // Prefetch the member's state, which assembling the batch will need. With many members, that state is seldom in
        // the CPU cache.
        nodeState.prefetch(entries.uid)
        contents.shares.prefetch(entries.uid)
        guard entries.bytes.readableBytes > settings.batchLimit else {
            return queue.append(.entries(entries, isLast: true))
        }
        for part in entries.split(limit: settings.batchLimit) {
            queue.append(.entries(part, isLast: part.last == entries.last))
        }
    }

    private func advance(_ step: Step, _ value: FileValue, nanoseconds: UInt64) {
        guard failure == nil else {
            if case .file(let file) = value { close(file) }
            closeAfterFailure()
            return
        }
        switch step {
        case .opening(let header, let offset):
            guard case .file(let file) = value else { preconditionFailure("an open that gives no file") }
            opened(file, header: header, offset: offset)
            pump()
        case .writing(var flight):
            flight.nanoseconds = nanoseconds
            written(flight)
        case .syncing(var flight):
            flight.nanoseconds += nanoseconds
            durable(flight)
        case .truncating:
            guard case .file(let file) = value else { preconditionFailure("an open that gives no file") }
            isTruncationDue = false
            close(file)
            scheduleRetry()
        }
    }

    func submit(_ operation: FileOperation, _ step: Step) {
        precondition(self.step == nil, "two operations at a time")
        nextToken += 1
        self.step = (nextToken, step)
        fileSystem.submit(operation, token: nextToken)
    }

    func close(_ file: OpenFile) {
        nextToken += 1
        closing.insert(nextToken)
        fileSystem.submit(.close(file), token: nextToken)
    }

    /// Fails the log permanently: drops the queued records, notifies the owner and closes the current file. Only the
    /// first error has an effect.
    func fail(_ error: StorageError) {
        guard failure == nil else { return }
        failure = error
        queue.removeAll()
        checkpoint.removeAll()
        handlers.failure(error)
        closeAfterFailure()
    }

    /// Closes the current file, unless an operation on it is still in flight.
    private func closeAfterFailure() {
        guard step == nil else { return }
        closeCurrent()
    }

    func closeCurrent() {
        if let current { close(current.file) }
        current = nil
        finishIfDone()
    }

    func finishIfDone() {
        guard step == nil, closing.isEmpty, current == nil else { return }
        if failure != nil || stopping { isStopped = true }
    }
}
