import DequeModule
import FlotillaWire
import NIOCore

/// The write-ahead log of a node. It makes the records of all its servers durable.
///
/// **Files.** The log is a sequence of preallocated files, numbered from 1. A `WALFilePreparer` writes each file from
/// end to end before it gets its first batch, so that later syncs have no metadata to write. A file begins with a
/// checkpoint: the latest state that only the log holds, such as terms, votes and tombstones (see
/// `WALNodeState`). So older files can be deleted as soon as their entries are stored elsewhere. This checkpoint
/// has nothing to do with the checkpoints of state machines, which `SnapshotSet` keeps.
///
/// **Records and batches.** `append` queues records. The log writes them in batches, one at a time. Records that arrive
/// during a write go into the next batch, so batches grow with the load and no timer delays a record. Checksums and
/// batch numbers let `WALReader` tell a torn write from corruption.
///
/// **Durability.** A batch becomes durable as a whole, when its write and, depending on the `WALWriteMode`, its sync
/// have succeeded. Only then does the log call `Handlers.durable` with what the batch made durable. After a quiet
/// period it writes a seal, an empty batch which proves that the batch before it was durable.
///
/// **Releasing files.** When a file is full, the log reports which servers have entries in it
/// (`DurableNotice.fileClosed`). Once these entries are in segments, covered by snapshots or written again to a later
/// file, the owner of the log appends `WALRecord.filesReleased`. As soon as that record is durable, the log turns the
/// released files into new ones, or deletes them if it has enough.
///
/// **Failures.** The first failed write or sync ends the log. A later sync could report success although data is lost,
/// so the log neither retries nor confirms anything after it. The only exception is a full disk: see
/// `WriteAheadLog+DiskFull.swift`.
///
/// One thread drives the log, and no call blocks. The owner passes the completion of each file operation to `complete`.
public final class WriteAheadLog {
    /// The file that the log writes to.
    struct Current {
        var file: OpenFile
        var header: WALFileHeader
        var seed: UInt32
        var offset: UInt64
        /// Whether it holds more than a checkpoint.
        var isUsed: Bool
    }

    /// What the operation in flight is for. There is only one at a time, apart from closing files.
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
        /// Entries, or a part of them if they are too long for one batch. `isLast` tells the last part.
        case entries(EntriesRecord, isLast: Bool)
        /// Other records are rare. They are boxed, so that an element of the queue is cheap to move.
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
    /// What is still to be written of the current file's checkpoint.
    var checkpoint: Deque<WALItem> = []
    var checkpointRecords: UInt32 = 0
    var checkpointChecksum: UInt32 = 0
    var builder: WALBatchBuilder
    var collector = NoticeCollector()
    /// The servers with entries in the current file.
    var contents: WALFileTally
    /// Files before this one are released when the batch in flight is durable.
    var releasing: UInt64?
    /// A batch that the disk had no space for, until it is durable. The builder still holds its bytes, so no other
    /// batch can be assembled.
    var batchWithoutSpace: BatchInFlight?
    /// Whether a prepared file was given up to free space for `batchWithoutSpace`, but is not truncated yet. It is the
    /// file behind the last one in `position.prepared`.
    var isTruncationDue = false
    /// Whether the last batch was a seal.
    var sealed: Bool

    var preparing = false
    /// Released files that are neither reused nor being deleted yet, in ascending order.
    var releasedFiles: [UInt64] = []
    /// Released files that are being deleted.
    var removing: [UInt64] = []
    /// The released file that is being turned into a new one.
    var reusing: UInt64?
    var stopping = false
    var started = false

    /// Sizes, counts and problems of the log.
    public internal(set) var status: WALStatus
    /// Why the log has failed; `nil` while it works.
    public internal(set) var failure: StorageError?
    /// Whether the log has closed all its files, after `stop` or a failure.
    public internal(set) var isStopped = false

    /// A log that continues where recovery ended. It does nothing before `start`.
    ///
    /// - Parameters:
    ///   - mode: the result of `settings.resolveWriteMode`.
    ///   - fileSystem: its completions must go to `complete`, but never from inside a call of the log. A
    ///     `CompletionQueue` can hold them until then.
    public init(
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

    /// Opens the file to continue in, and requests prepared files.
    public func start() {
        precondition(!started, "a log that is started twice")
        started = true
        recycle(position.released)
        position.released = []
        requestPreparation()
        if let resumption = position.resumption { open(resumption.header, offset: resumption.offset) }
    }

    /// Queues records, and writes them at once if no batch is in flight.
    ///
    /// Each record must belong to a server that an earlier record created, or to no server.
    @_specialize(exported:false,where Records == [WALRecord])
    public func append<Records: Sequence<WALRecord>>(_ records: Records) {
        guard failure == nil, !stopping else { return }
        for record in records {
            if case .entries(let entries) = record { enqueue(entries) } else { queue.append(.other(record)) }
        }
        pump()
    }

    /// Stops repeating the deletions of these servers in new files. Their files must be gone, and no record of them may
    /// follow.
    package func forgetDeletions(_ servers: [ServerUID]) { nodeState.forgetDeletions(servers) }

    /// Seals the last batch. To be called when there has been nothing to write for a while. Without a seal, corruption
    /// of the last batch looks like a torn write.
    public func idle() {
        guard failure == nil, step == nil, batchWithoutSpace == nil, !stopping else { return }
        writeSealIfNeeded()
    }

    /// Whether `idle` would write a seal.
    public var wantsSeal: Bool {
        failure == nil && step == nil && batchWithoutSpace == nil && !sealed && current != nil
    }

    /// Writes the queued records, seals the last batch, closes the file and sets `isStopped`. If the disk is full, the
    /// log drops the records that it can't write. It has not reported them as durable.
    public func stop() {
        guard !stopping else { return }
        stopping = true
        pump()
    }

    /// Continues after an operation that the log has submitted to its file system.
    public func complete(_ completion: FileCompletion) {
        if closing.remove(completion.token) != nil {
            // What the log has reported as durable was synced before. So an error that says "no space" here does not
            // concern it.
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
        // The batch needs these, and with many servers they are seldom in the cache.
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

    /// Ends the log at its first failure.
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
