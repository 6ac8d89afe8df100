import FlotillaStorage
import FlotillaWire
import Synchronization

/// The thread that owns a node's write-ahead log.
///
/// The event loop hands over records and goes on. While one batch is being made durable, the next one gathers in the
/// inbox. Files are created on a background thread.
@_documentation(visibility: internal)
public final class WALThread: Sendable {
    /// The configuration of the thread.
    public struct Configuration: Sendable {
        /// The log's settings.
        public var settings: WALSettings
        /// How writes are made durable, from `WALSettings.resolveWriteMode`.
        public var mode: WALWriteMode
        /// The node that owns the log.
        public var nodeID: NodeID
        /// Where recovery has ended.
        public var start: WALStart
        /// How long the log must be idle before the last batch is sealed, in nanoseconds; 50 ms by default.
        public var idleNanoseconds: UInt64 = 50_000_000
        /// Creates and removes the log's files.
        var files = AsyncFiles()

        /// A configuration with these parts.
        public init(settings: WALSettings, mode: WALWriteMode, nodeID: NodeID, start: WALStart) {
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
        /// Deleted servers that new files need not mention. This does not wake the log.
        var settledDeletions: [ServerUID] = []
        var stopping = false
        var ended = false

        /// Whether there is new work. A stop that the log already knows of does not count.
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
    private let thread: DedicatedThread

    /// Starts the thread.
    ///
    /// - Parameters:
    ///   - background: creates and removes files. It must be stopped after this thread.
    ///   - durable: called on the log's thread after each durable batch and each change of status.
    ///   - failure: called once, on the log's thread, if the log fails. Nothing is durable after that, and the node
    ///     must stop.
    public init(
        _ configuration: Configuration, background: BackgroundThread,
        durable: @escaping @Sendable ([DurableNotice], WALStatus) -> Void,
        failure: @escaping @Sendable (StorageError) -> Void
    ) {
        let inbox = Monitor(Inbox())
        let progress = Progress()
        self.inbox = inbox
        self.progress = progress
        thread = DedicatedThread(name: "flotilla-wal") {
            let loop = WALLoop(
                configuration, inbox: inbox, progress: progress, background: background, durable: durable,
                failure: failure)
            loop.run()
        }
    }

    /// Hands over records, and leaves an empty array with room for the next ones. Records keep their order. After the
    /// end of the log they are dropped.
    public func submit(_ records: inout [WALRecord]) {
        guard !records.isEmpty else { return }
        inbox.withLock { inbox in
            guard !inbox.ended else { return }
            if inbox.records.isEmpty { swap(&inbox.records, &records) } else { inbox.records += records }
        }
        records.removeAll(keepingCapacity: true)
    }

    /// Tells the log about deleted servers that new files need not mention.
    func forgetDeletions(_ servers: [ServerUID]) { inbox.withLock { $0.settledDeletions += servers } }

    /// How many file operations the thread has completed.
    var completedOperations: UInt64 { progress.operations.load(ordering: .relaxed) }

    /// Makes all submitted records durable, closes the log and ends the thread. Blocks. Call it once, neither on the
    /// log's thread nor from its closures.
    public func stop() {
        inbox.withLock { $0.stopping = true }
        thread.join()
    }
}
