import CFlotilla
import FlotillaStorage
import FlotillaWire
import Synchronization

/// The main loop of the thread that writes the write-ahead log. Only that thread may use this class.
final class WALLoop {
    private let inbox: Monitor<WALThread.Inbox>
    private let progress: WALThread.Progress
    private let idleNanoseconds: UInt64
    private let completions = CompletionQueue()
    private let log: WriteAheadLog
    private let fileJobs: LogFileJobs
    private let zeroFillPace: ZeroFillPace
    /// The timer for retrying a write that failed for lack of disk space.
    private let retryTimer = RetryTimer()
    private var isStopping = false

    init(
        _ configuration: WALThread.Configuration, inbox: Monitor<WALThread.Inbox>, progress: WALThread.Progress,
        background: BackgroundThread, durable: @escaping @Sendable ([DurableNotice], WALStatus) -> Void,
        failure: @escaping @Sendable (StorageError) -> Void
    ) {
        self.inbox = inbox
        self.progress = progress
        zeroFillPace = configuration.zeroFillPace
        idleNanoseconds = configuration.idleNanoseconds
        let fileJobs = LogFileJobs(configuration, inbox: inbox, background: background)
        self.fileJobs = fileJobs
        let completions = self.completions
        let retryTimer = self.retryTimer
        log = WriteAheadLog(
            settings: configuration.settings, mode: configuration.mode, start: configuration.start,
            fileSystem: PosixFileSystem { completions.add($0) },
            handlers: WriteAheadLog.Handlers(
                durable: durable, failure: failure,
                prepare: { fileJobs.request($0, delayNanoseconds: $1) },
                remove: { fileJobs.remove($0, delayNanoseconds: $1) },
                retry: { retryTimer.set(afterNanoseconds: $0) }))
    }

    func run() {
        log.start()
        drive()
        var records: [WALRecord] = []
        while !log.isStopped {
            let (preparations, removals, settled, stopping) = wait(&records)
            if !settled.isEmpty { log.forgetDeletions(settled) }
            for result in preparations { handlePreparation(result) }
            for result in removals { handleRemoval(result) }
            if !records.isEmpty {
                log.append(records)
                records.removeAll(keepingCapacity: true)
            } else if preparations.isEmpty, removals.isEmpty, !stopping {
                log.idle()
            }
            if retryTimer.fires() { log.retry() }
            drive()
            if stopping, !isStopping {
                isStopping = true
                log.stop()
                drive()
            }
            fileJobs.startIfDue()
        }
        inbox.withLock { inbox in
            inbox.ended = true
            inbox.records.removeAll()
        }
    }

    /// Waits for work from other threads, and removes all of that work from the shared `inbox`. `records` must be
    /// empty, and is swapped with the inbox's array of records so that both arrays are reused.
    private func wait(
        _ records: inout [WALRecord]
    ) -> (
        preparations: [Result<PreparedFile, FileSystemError>], removals: [Result<Int, FileSystemError>],
        settledDeletions: [ServerUID], stopping: Bool
    ) {
        let known = isStopping
        return inbox.wait(nanoseconds: timeout, until: { $0.hasNews(stopKnown: known) }) { inbox in
            swap(&inbox.records, &records)
            defer {
                inbox.preparations.removeAll()
                inbox.removals.removeAll()
                inbox.settledDeletions.removeAll()
            }
            return (inbox.preparations, inbox.removals, inbox.settledDeletions, inbox.stopping)
        }
    }

    /// How long to wait for work, in nanoseconds, or `nil` for no limit. The wait ends when a retry or a file job is
    /// due, or when the idle log should mark its last batch as complete (seal it).
    private var timeout: UInt64? {
        let seal = log.wantsSeal ? idleNanoseconds : UInt64.max
        let due = min(seal, fileJobs.nanosecondsUntilDue ?? .max, retryTimer.nanosecondsUntilDue ?? .max)
        return due == .max ? nil : due
    }

    private func handlePreparation(_ result: Result<PreparedFile, FileSystemError>) {
        switch result {
        case .success(let file): log.fileReady(file)
        case .failure(let error): log.preparationFailed(error)
        }
    }

    private func handleRemoval(_ result: Result<Int, FileSystemError>) {
        switch result {
        case .success(let count): log.filesRemoved(count)
        case .failure(let error): log.removalFailed(error)
        }
    }

    /// Passes completed file operations to the write-ahead log until none are left. Handling a completion may start
    /// another operation.
    private func drive() {
        while true {
            zeroFillPace.isUrgent = !log.hasFileInReserve
            let arrived = completions.take()
            if arrived.isEmpty { return }
            progress.operations.wrappingAdd(UInt64(arrived.count), ordering: .relaxed)
            for completion in arrived { log.complete(completion) }
        }
    }
}

/// A one-shot timer for a retry, which the owner polls.
private final class RetryTimer {
    private var due: UInt64?

    func set(afterNanoseconds delay: UInt64) { due = flotilla_monotonic_nanoseconds() + delay }

    /// The time until the timer expires, or `nil` if the timer is not set.
    var nanosecondsUntilDue: UInt64? {
        due.map { due in
            let now = flotilla_monotonic_nanoseconds()
            return due > now ? due - now : 0
        }
    }

    /// Returns whether the timer has expired, and clears the timer if so.
    func fires() -> Bool {
        guard nanosecondsUntilDue == 0 else { return false }
        due = nil
        return true
    }
}
