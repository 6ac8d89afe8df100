import FlotillaStorage
import FlotillaWire
import Synchronization

/// The thread that writes a node's write-ahead log.
///
/// The event loop submits records without waiting. While the thread makes one batch durable, the next batch accumulates
/// in the inbox. A separate background thread creates the log files.
package final class WALThread: Sendable {
    /// The configuration of the thread.
    package struct Configuration: Sendable {
        /// The log's settings.
        package var settings: WALSettings
        /// How writes are made durable, from `WALSettings.resolveWriteMode`.
        package var mode: WALWriteMode
        /// The node that owns the log.
        package var nodeID: NodeID
        /// The position at which recovery finished and writing resumes.
        package var start: WALStart
        /// How long the log must be idle before it marks its last batch as complete (seals it), in nanoseconds. The
        /// default is 50 ms.
        package var idleNanoseconds: UInt64 = 50_000_000
        /// Creates and removes the log's files.
        var files = AsyncFiles()
        /// The pace at which `files` fills new files with zeros.
        var zeroFillPace = ZeroFillPace()

        /// Creates a configuration with the default idle time.
        package init(settings: WALSettings, mode: WALWriteMode, nodeID: NodeID, start: WALStart) {
            self.settings = settings
            self.mode = mode
            self.nodeID = nodeID
            self.start = start
        }
    }

    /// Work for the log from other threads.
    struct Inbox: Sendable {
        var records: [WALRecord] = []
        var preparations: [Result<PreparedFile, FileSystemError>] = []
        var removals: [Result<Int, FileSystemError>] = []
        /// Deleted members whose deletion no longer has to be recorded in new log files. Adding a member does not wake
        /// the thread.
        var settledDeletions: [ServerUID] = []
        var stopping = false
        var ended = false

        /// Returns whether the thread has new work. A stop request is new only if `stopKnown` is `false`.
        func hasNews(stopKnown: Bool) -> Bool {
            !records.isEmpty || !preparations.isEmpty || !removals.isEmpty || (stopping && !stopKnown)
        }
    }

    /// Counts the file operations that the thread has completed.
    final class Progress: Sendable {
        let operations = Atomic<UInt64>(0)
    }

    private let inbox: Monitor<Inbox>
    private let progress: Progress
    let zeroFillPace: ZeroFillPace
    private let thread: DedicatedThread

    /// Starts the thread.
    ///
    /// - Parameters:
    ///   - background: The thread that creates and removes log files. Stop that thread after this thread.
    ///   - durable: Called on the log's thread after each durable batch and each change of status.
    ///   - failure: Called once, on the log's thread, if the log fails. No further records become durable, and the node
    ///     must stop.
    package init(
        _ configuration: Configuration, background: BackgroundThread,
        durable: @escaping @Sendable ([DurableNotice], WALStatus) -> Void,
        failure: @escaping @Sendable (StorageError) -> Void
    ) {
        let inbox = Monitor(Inbox())
        let progress = Progress()
        self.inbox = inbox
        self.progress = progress
        zeroFillPace = configuration.zeroFillPace
        thread = DedicatedThread(name: "flotilla-wal") {
            let loop = WALLoop(
                configuration, inbox: inbox, progress: progress, background: background, durable: durable,
                failure: failure)
            loop.run()
        }
    }

    /// Queues records to be written in order, and leaves `records` empty for reuse.
    ///
    /// Records that are submitted after the log has stopped or failed are dropped.
    package func submit(_ records: inout [WALRecord]) {
        guard !records.isEmpty else { return }
        inbox.withLock { inbox in
            guard !inbox.ended else { return }
            if inbox.records.isEmpty { swap(&inbox.records, &records) } else { inbox.records += records }
        }
        records.removeAll(keepingCapacity: true)
    }

    /// Tells the log that new files no longer have to record the deletion of these members.
    func forgetDeletions(_ servers: [ServerUID]) { inbox.withLock { $0.settledDeletions += servers } }

    /// How many file operations the thread has completed.
    var completedOperations: UInt64 { progress.operations.load(ordering: .relaxed) &+ zeroFillPace.completedWrites }

    /// Blocks until all submitted records are durable, the log is closed and the thread has exited.
    ///
    /// Call this method once, and never from the log's thread, which also runs the `durable` and `failure` callbacks.
    package func stop() {
        inbox.withLock { $0.stopping = true }
        thread.join()
    }
}
