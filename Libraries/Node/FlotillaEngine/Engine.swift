import FlotillaConsensus
import FlotillaLog
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Replicates and applies the commands of a node's members. The engine holds the members with their state machines, and
/// the connections to peers and clients. It does not decide which members exist, or where: its `EngineDelegate` does.
///
/// The engine performs no I/O, so the same code runs in a node, in the simulator and in tests. It reads a clock or
/// blocks only through `stopwatch` and `survives`, which its owner supplies. The engine is not thread-safe, and must be
/// owned by a single thread.
///
/// ## The main loop
///
/// The engine's owner runs an event loop. Each iteration is called a *turn*, and has three steps:
///
/// 1. The owner calls `setTime` and reports all events: received bytes (`receive`), durable records (`note` and
///    `recordsAreDurable`), finished background jobs (`jobEnded`) and expired deadlines (`advance`). Several times a
///    second, the owner also runs the checks in `Engine+Housekeeping.swift`, which expire requests and sessions.
/// 2. The owner ends the turn (`Engine+Turn.swift`). Each member that was affected by an event writes and sends its new
///    entries, applies committed entries to its state machine, and responds to clients.
/// 3. The owner processes `output`: it writes records to the write-ahead log, sends frames, starts jobs and connects to
///    nodes. The owner reports the results in a later turn.
///
/// Commands that arrive in the same turn therefore share one disk write and one message to each follower.
///
/// ## The paths of a command and a query
///
/// `receiveCommands` appends a client's command to the open batch. `finishTurn` adds the batch to `output`, and lets
/// the Raft core send the batch to the followers. When the command is durable on a majority, `applyCommitted` applies
/// the command, and `reply` writes the reply to the client's connection.
///
/// `receiveQueries` asks the Raft core to confirm a read index. `readIsReady` lets the query wait until that index is
/// applied. `answerReads` then evaluates the query, or queues it for an application's state machine (`QueryRun`).
///
/// ## Source layout
///
/// The engine is one class with an extension for each topic. The folders are:
///
/// - `Turn`: the end of a turn, the time budget of a turn, deadlines and periodic checks
/// - `Clocks`: wall clocks and the timestamps of log entries
/// - `Connections`: incoming and outgoing frames
/// - `Sending`: sharing the connection to another node among clusters
/// - `Answers`: sharing the memory for responses among clusters, and queueing work until memory is available
/// - `Capacity`: sharing the node's memory and disk space among clusters, and backpressure near a limit
/// - `Access`: authorization and auditing of requests
/// - `Peers`: connecting to other nodes, and failure detection
/// - `Compatibility`: the features that each format level and client permits
/// - `Servers`: the members on this node, and the steps that create, recover, stop and remove one
/// - `Consensus`: the interface between a member's Raft core (`FlotillaConsensus`) and the rest of the node
/// - `Leadership`: leadership transfers, and leaders that cannot serve
/// - `Commands`, `Queries`, `Clients`: commands, queries, sessions and requests for log entries
/// - `Machines`: the effects, versions and failures of state machines
/// - `Workers`: lending the state machines of applications to worker threads
/// - `Comparison`: detecting divergence between the members of a cluster
/// - `Storage`, `Snapshots`, `Archives`: background jobs, reads from segments, snapshots, and the data of backups
///
/// `FlotillaLog` owns the members' files, and performs flushing, compaction, repair and snapshot transfer.
///
/// Most state is in three classes: `HostedServer` holds the state of one member, `Peer` the state of another node, and
/// `Link` the state of a connection. Other modules can read parts of that state, and change it only through methods.
package final class Engine {
    /// The I/O and other actions that the engine's owner must perform after `endTurn`.
    package struct Output {
        /// Records for the write-ahead log, in order.
        package var records: [WALRecord] = []
        /// The connections that have data to send. `Link.drain` returns the data.
        package var links: [Link] = []
        /// The nodes to connect to. The owner reports the result of each attempt with `connected` or `connectFailed`.
        package var dials: [Dial] = []
        /// Background jobs on the members' files. The owner reports the result of each job with `jobEnded`.
        package var jobs: [StorageJob] = []
        /// The numbers of the jobs that must no longer wait for a state machine's slow code.
        package var abandonedJobs: [UInt64] = []
        /// Jobs for worker threads. The owner runs each job on its own thread, and then calls `machineJobEnded`.
        package var machineJobs: [MachineJob] = []
        /// The calls to application handlers that state machines have requested, in order.
        package var calls: [HandlerCall] = []
        /// The deleted members whose deletion records the write-ahead log no longer needs to retain.
        package var settledDeletions: [ServerUID] = []
        /// The disk error that requires the node to exit, or `nil` if the disk is reliable.
        package var failure: StorageError?
        /// Events to write to the node's log output. `drainEvents` removes them.
        package internal(set) var events: [EngineEvent] = []
        package var audits: [AuditRecord] = []
    }

    /// A request to the engine's owner to connect to another node.
    package struct Dial: Sendable {
        /// The unique number of this connection attempt.
        let number: UInt64
        /// The node's name.
        package let name: NodeName
        /// The address to connect to.
        package let address: NodeAddress
    }

    // MARK: This node

    package let identity: Hello.Node
    /// Identifies this run of the node in handshakes. Other nodes use the value to detect that this node runs on an
    /// outdated copy of its data directory.
    package let start: Hello.Start
    package let configuration: KernelConfiguration
    /// The snapshot and log retention settings for each cluster name.
    let storagePolicies: StoragePolicies
    package let registry: MachineRegistry
    /// The only source of randomness in the engine, so that simulations are reproducible.
    var random: SplitMix64
    /// Whether the node is shutting down. A stopping node does not dial other nodes or accept commands.
    var isStopping = false
    /// Whether this node's members start elections later than others, because the node should not host leaders.
    var isLastChoice: Bool
    private unowned var attached: (any EngineDelegate)?
    package internal(set) var counters = NodeCounters()
    /// A histogram of the time from when a leader receives a command until the leader has applied the command.
    var commitLatency = NamedHistogram("commit_latency_nanoseconds", bounds: Engine.latencyBounds)
    /// The name of this node.
    package var name: NodeName { identity.name }
    /// The time limit for opening a connection to another node, including the TLS handshake.
    package var dialTimeout: Duration { min(max(configuration.helloPatience, .seconds(5)), .seconds(600)) }

    // MARK: Turn

    /// The actions that the engine's owner must remove and perform after each call to `endTurn`.
    package var output = Output()
    /// The monotonic time that the owner last passed to `setTime`. The value never decreases.
    package internal(set) var now: Instant
    /// The members that `endTurn` must process because an event affected them in this turn. Each member appears once,
    /// and has `isDirty` set.
    var dirtyServers: [HostedServer] = []
    /// The members that have a request or an operation that may time out. Timeout checks visit only these members. Each
    /// member has `isTracked` set.
    package internal(set) var trackedServers: [HostedServer] = []
    /// The members whose applied index is ahead of the applied index recorded in the write-ahead log. Each member has
    /// `isUnrecorded` set.
    var unrecordedServers: [HostedServer] = []
    /// Whether the delegate's `finishTurn` is also called for members that are on the fast path.
    var reportsEveryTurn = false
    var deadlines = DeadlineHeap()
    var budget = TurnBudget()
    var appendWindow: AppendWindow
    var eventLoopLoad = EventLoopLoad()
    var prefetcher = Prefetcher()
    /// The time at which the periodic checks run next.
    var nextHousekeeping: Instant
    /// Schedules the periodic visits to members, so that each active member is visited once per second.
    var sweep: Sweep
    /// A reusable buffer for the actions that one step of a Raft core produces. Empty while `acquireScratch` has lent
    /// it out.
    var scratch = Actions()
    /// A reusable buffer for the replies to a batch of applied entries. `nil` while the buffer is in use.
    var replies: Replies? = Replies()
    /// A reusable buffer for the terms of the entries that a follower receives.
    var receivedTerms: [TermRun] = []
    /// The most recently appended entries of one member, which are collected into a single write-ahead log record.
    var open = OpenBatch()
    /// A shared buffer that stores small batches of entries until they are written to the write-ahead log.
    var recordBytes = SharedChunk()

    // MARK: Responses

    let answerBudget: AnswerBudget
    var waitingWork = WaitingWork()
    var rechecks = Rechecks()
    var decodedCommandKeepers = DecodedCommandKeepers()

    // MARK: Clocks

    /// The wall clock of this node.
    var ownClock: WallClock
    /// Whether the wall clock of any node that is up disagrees with this node's wall clock.
    var doClocksDisagree = false
    /// A reusable buffer for comparing the wall clocks of a majority.
    var clockVotes = ClockVotes()

    // MARK: Connections and peers

    package internal(set) var links = LinkTable()
    /// The permissions of clients that present certificates, or `nil` if all requests are allowed.
    var access: AccessRules?
    /// Counts the requests that the access file forbids, and limits how often they are logged.
    var forbidden = LogRateLimiter()
    var auditTrail = AuditTrail()
    /// All other known nodes. Several peers can have the same name, because a node that restarts with an empty data
    /// directory gets a new node ID.
    package internal(set) var peers: [Peer] = []
    /// The elements of `peers` whose node ID is known, indexed by that ID.
    package internal(set) var peersByID: [NodeID: Peer] = [:]
    /// The number of the most recent attempt to connect to another node.
    var dialNumber: UInt64 = 0

    // MARK: Members and their state machines

    package let servers = ServerTable()
    /// The members that must not serve, also after a restart.
    var distrusted: SavedValue<[ServerUID: Distrust]>
    /// A counter that increases when a node comes up or announces its state machine versions, or when a version is
    /// approved. A leader checks for a possible version upgrade only after the counter has changed.
    var versionNews = 1
    /// Identifies the executable of this process, or is `nil` until the owner has supplied the value. Divergence checks
    /// compare only members that run the same executable.
    var program: UInt64?
    var comparisonTurns = ComparisonTurns()
    /// The clusters whose member on this node has been replaced since startup because the member diverged from the
    /// majority.
    var replacedClusters: Set<ClusterID> = []
    /// Records which entries are being applied, so that after a crash the node can identify the entries that caused the
    /// crash.
    let applyMark: ApplyMark
    var workers: MachineWorkers
    /// Runs a closure so that a trap in the closure does not terminate the process, and returns whether the closure
    /// completed. If the closure is a slow query, tells the client. The runtime sets this property.
    package var survives: ((@escaping () -> Void, QueryOrigin?) -> Bool)?
    /// Returns a monotonic time in nanoseconds that, unlike `now`, also advances during a turn. The engine's owner sets
    /// this closure. The engine uses the time to limit the work in each turn, so that a slow state machine does not
    /// delay other clusters, and to report slow state machines.
    package var stopwatch: () -> UInt64 = { 0 }

    // MARK: Storage

    /// The most recent status that the write-ahead log has reported.
    var walStatus = WALStatus()
    /// Maintains the files of all members on this node.
    private(set) lazy var logs = LogStore(host: EngineLogHost(engine: self), settings: LogSettings(configuration))
    package internal(set) var disk: DiskHealth
    var capacity: NodeCapacity
    /// The time since which the node has lacked the disk space or memory for new commands, or `nil` if the node has
    /// enough.
    var fullSince: Instant?
    /// Whether the node has lacked disk space or memory for so long that its leaders should transfer leadership. Pings
    /// report this flag to other nodes.
    package internal(set) var isFull = false
    /// Whether any other node reports in its pings that it is out of disk space or memory.
    var isAnyPeerFull = false
    var entryMemory: EntryMemory
    /// The unfinished background jobs, indexed by job number.
    var jobs: [UInt64: (server: ServerUID, work: PendingJob)] = [:]
    /// The number that was assigned to the most recent background job.
    var jobNumber: UInt64 = 0
    /// The total size of the entries that all members have applied since the node started, in bytes.
    var appliedBytes = 0
    /// The time at which the node last logged that the disk has no space for segments and snapshots.
    var dataDiskFullAt: Instant?
    /// Whether a write has failed for lack of disk space since `takeSpaceFailure` was last called.
    var hasSpaceFailure = false
    /// The earliest time at which any member retries a failed read of a segment or snapshot.
    var nextReadRetry: Instant?

    // MARK: Backups

    var recentSnapshots: RecentSnapshots
    /// A placeholder ID that is used as the leader's ID while a member receives entries from an archive. No real member
    /// has this ID.
    let restoreSource: ServerUID

    /// Creates an engine without members or peers. The owner must call `attach` before any other method.
    ///
    /// - Parameters:
    ///   - identity: This node's identity, including the incarnation number of this run.
    ///   - numbers: The random numbers that identify this run of the node and the previous run.
    ///   - recovered: The state that recovery found on disk. The owner passes each of its members to `recover`.
    ///   - seed: The seed for all random values, such as delays and new IDs.
    ///   - wallClock: The current time in nanoseconds since 1970.
    ///   - applyMark: The marker in which the engine records which entries it is applying.
    package init(
        identity: Hello.Node, start numbers: (number: UInt64, previous: UInt64), configuration: KernelConfiguration,
        registry: MachineRegistry, recovered: RecoveredNode, seed: UInt64, now: Instant, wallClock: UInt64,
        applyMark: ApplyMark
    ) {
        self.applyMark = applyMark
        self.identity = identity
        start = Hello.Start(number: numbers.number, previous: numbers.previous, lastBatch: recovered.start.lastBatch)
        walStatus = recovered.start.status
        self.configuration = configuration
        isLastChoice = configuration.leadsAsLastResort
        appendWindow = AppendWindow(bytes: configuration.appendWindowBytes)
        workers = MachineWorkers(count: configuration.machineThreads)
        storagePolicies = StoragePolicies(configuration)
        capacity = NodeCapacity(configuration)
        entryMemory = EntryMemory(limit: configuration.memoryTableBytes)
        answerBudget = AnswerBudget(limit: configuration.memoryPlan?.answers ?? .max)
        self.registry = registry
        distrusted = SavedValue(recovered.distrusted ?? [:])
        random = SplitMix64(seed: seed)
        var own = SplitMix64(seed: ~seed)
        recentSnapshots = RecentSnapshots(start: own.next())
        restoreSource = ServerUID.random(using: &own)
        self.now = now
        ownClock = WallClock(wallClock, at: now)
        disk = DiskHealth(now: now)
        nextHousekeeping = now
        sweep = Sweep(now: now)
    }

    /// Sets the delegate. The engine does not retain the delegate, which must outlive all calls to the engine.
    package func attach(_ delegate: any EngineDelegate) {
        precondition(attached == nil, "the engine already has a delegate")
        attached = delegate
    }

    var delegate: any EngineDelegate {
        guard let attached else { preconditionFailure("the engine has no delegate") }
        return attached
    }

    /// Returns the next number of the node's only random generator.
    package func nextRandom() -> UInt64 { random.next() }

    /// Adds a record to the next batch of the write-ahead log.
    package func write(_ record: WALRecord) { output.records.append(record) }

    /// Tells the write-ahead log that it no longer needs to retain the deletion records of these members.
    package func settleDeletions(of servers: [ServerUID]) { output.settledDeletions += servers }

    /// Removes and returns the events that have not been reported yet.
    package func drainEvents() -> [EngineEvent] { exchange(&output.events, with: []) }

    /// Checks the invariants that the comments on the properties state. The loops run only in builds with assertions.
    func checkInvariants() {
        precondition(scratch.list.isEmpty, "the actions of a Raft step were not performed")
        precondition(peersByID.count <= peers.count, "a removed peer can be found by its ID")
        assert(dirtyServers.allSatisfy(\.isDirty), "a member is in the list of dirty members without its flag")
        assert(trackedServers.allSatisfy(\.isTracked), "a member is in the list of tracked members without its flag")
        assert(peers.allSatisfy { $0.link != nil || $0.standby.isEmpty }, "a peer has only standby connections")
        assert(peers.allSatisfy { $0.link != nil || !$0.isUp }, "a peer is up without a connection")
    }

    /// The bucket bounds of the latency histograms in nanoseconds, from 0.1 milliseconds to 10 seconds.
    static let latencyBounds: [UInt64] = [
        100, 250, 500, 1_000, 2_500, 5_000, 10_000, 25_000, 50_000, 100_000, 250_000, 500_000, 1_000_000, 2_500_000,
        5_000_000, 10_000_000,
    ].map { $0 * 1_000 }
}
