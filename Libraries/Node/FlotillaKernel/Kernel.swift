import FlotillaConsensus
import FlotillaFleet
import FlotillaLog
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// The core of a node, without threads, sockets or files. The kernel holds the node's cluster members with their state
/// machines, and the state of its peers and clients.
///
/// The kernel never blocks, reads a clock or performs I/O, so the same code runs in a node, in the simulator and in
/// tests. The kernel is not thread-safe, and must be owned by a single thread.
///
/// ## The main loop
///
/// The kernel's owner, such as `NodeRuntime`, runs an event loop. Each iteration is called a *turn*, and has three
/// steps:
///
/// 1. The owner calls `setTime` and reports all events: received bytes (`receive`), durable records (`walCompleted`),
///    finished background jobs (`jobEnded`) and expired deadlines (`advance`).
/// 2. The owner calls `endTurn`. Each member that was affected by an event writes and sends its new entries, applies
///    committed entries to its state machine, and responds to clients.
/// 3. The owner processes `output`: it writes records to the write-ahead log, sends frames, starts jobs and connects to
///    nodes. The owner reports the results in a later turn.
///
/// Commands that arrive in the same turn therefore share one disk write and one message to each follower.
///
/// ## The path of a command
///
/// `receiveCommands` appends a client's command to the open batch. `endTurn` adds the batch to `output`, and lets the
/// Raft core send the batch to the followers. When the command is durable on a majority, `applyCommitted` applies the
/// command and writes the reply to the client's connection.
///
/// ## Source layout
///
/// The kernel is one class with an extension for each topic. The folders are:
///
/// - `Turn`: the end of a turn, the time budget of a turn, deadlines and periodic checks
/// - `Clocks`: wall clocks and the timestamps of log entries
/// - `Connections`: the handshake, and incoming and outgoing frames
/// - `Sending`: sharing the connection to another node among clusters
/// - `Answers`: sharing the memory for responses among clusters, and queueing work until memory is available
/// - `Capacity`: sharing the node's memory and disk space among clusters, and backpressure near a limit
/// - `Access`: authorization of requests
/// - `Peers`: other nodes and failure detection
/// - `Fleet`: the roster, which lists all nodes with their statuses and format levels
/// - `Names`, `Catalogue`: resolving cluster names and keeping them unique, by asking the nodes and the catalogue
/// - `Compatibility`: the features that each release, format level and founding state permits
/// - `Unfounded`: the procedures of a fleet that has no catalogue yet
/// - `Healing`, `Leadership`: the replacement of dead and `lost` members, and automatic leadership transfers
/// - `Readiness`: deciding whether this node is ready after it has started
/// - `Servers`: the members on this node, including recovery, stopping and corruption
/// - `Clusters`, `Membership`: creating and deleting clusters, and membership changes
/// - `Consensus`: the interface between a member's Raft core (`FlotillaConsensus`) and the rest of the node
/// - `Commands`, `Queries`, `Clients`: client requests
/// - `Machines`: the effects, versions and failures of state machines
/// - `Workers`: lending the state machines of applications to worker threads
/// - `Comparison`: detecting divergence between the members of a cluster
/// - `Storage`, `Snapshots`, `Archives`: background jobs, reads from segments, snapshot scheduling and backups
/// - `Restores`: staged members, the replacement of clusters, and frozen copies
///
/// The rules for nodes, healing and histories are in `FlotillaFleet`. The kernel supplies the inputs of those rules and
/// acts on their decisions. `FlotillaLog` owns the members' files, and performs flushing, compaction, repair and
/// snapshot transfer.
///
/// Most state is in three classes: `HostedServer` holds the state of one member, `Peer` the state of another node, and
/// `Link` the state of a connection. The kernel holds the tables of these objects, and the state that all members
/// share.
package final class Kernel {
    /// The I/O and other actions that the kernel's owner must perform after `endTurn`.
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
        /// Events to write to the node's log output.
        package var events: [KernelEvent] = []
        package var audits: [AuditRecord] = []
    }

    /// A request to the kernel's owner to connect to another node.
    package struct Dial: Sendable {
        /// The unique number of this connection attempt.
        let number: UInt64
        /// The node's name.
        package let name: NodeName
        /// The address to connect to.
        package let address: NodeAddress
    }

    // MARK: This node

    let identity: Hello.Node
    /// Identifies this run of the node in handshakes. Other nodes use the value to detect that this node runs on an
    /// outdated copy of its data directory.
    let start: Hello.Start
    let configuration: KernelConfiguration
    /// The snapshot and log retention settings for each cluster name.
    let storagePolicies: StoragePolicies
    let registry: MachineRegistry
    /// The only source of randomness in the kernel, so that simulations are reproducible.
    var random: SplitMix64
    /// Whether the node is shutting down. A stopping node does not dial other nodes or accept commands.
    var isStopping = false
    var counters = NodeCounters()
    /// A histogram of the time from when a leader receives a command until the leader has applied the command.
    var commitLatency = NamedHistogram("commit_latency_nanoseconds", bounds: Kernel.latencyBounds)

    /// The name of this node.
    package var name: NodeName { identity.name }
    /// The time limit for opening a connection to another node, including the TLS handshake.
    package var dialTimeout: Duration { min(max(configuration.helloPatience, .seconds(5)), .seconds(600)) }
    /// Additional metrics that the kernel's owner supplies for the node's overview.
    package var hostValues: [NamedValue] = []

    // MARK: Turn

    /// The actions that the kernel's owner must remove and perform after each call to `endTurn`.
    package var output = Output()
    /// The monotonic time that the owner last passed to `setTime`. The value never decreases.
    var now: Instant
    /// The members that `endTurn` must process because an event affected them in this turn. Each member appears once,
    /// and has `isDirty` set.
    var dirtyServers: [HostedServer] = []
    /// The members that have a request or an operation that may time out. Timeout checks visit only these members. Each
    /// member has `isTracked` set.
    var trackedServers: [HostedServer] = []
    /// The members whose applied index is ahead of the applied index recorded in the write-ahead log. Each member has
    /// `isUnrecorded` set.
    var unrecordedServers: [HostedServer] = []
    var deadlines = DeadlineHeap()
    var budget = TurnBudget()
    var appendWindow: AppendWindow
    var eventLoopLoad = EventLoopLoad()
    var prefetcher = Prefetcher()
    /// The time at which the periodic checks run next.
    var nextHousekeeping: Instant
    /// The time at which the once-per-second checks run next.
    var nextRecording: Instant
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

    // MARK: Answers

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

    var links = LinkTable()
    /// The permissions of clients that present certificates, or `nil` if all requests are allowed.
    var access: AccessRules?
    /// Counts the requests that the access file forbids, and limits how often they are logged.
    var forbidden = LogRateLimiter()
    var auditTrail = AuditTrail()
    /// All other known nodes. Several peers can have the same name, because a node that restarts with an empty data
    /// directory gets a new node ID.
    var peers: [Peer] = []
    /// The elements of `peers` whose node ID is known, indexed by that ID.
    var peersByID: [NodeID: Peer] = [:]
    /// The number of the most recent attempt to connect to another node.
    var dialNumber: UInt64 = 0
    /// Client requests that wait until this node has connected to a particular other node.
    var meetNodeWaiters = WaitList<Meeting>()

    // MARK: The fleet

    var rosterBook: RosterBook
    /// The names of the other nodes in the `peers` setting.
    let configuredPeers: [NodeName]
    /// When this node was started.
    let startedAt: Instant
    /// Whether this node has learned that an operator removed it from the fleet with `node forget`. A forgotten node
    /// serves no requests.
    package internal(set) var isForgotten = false
    /// The time until which this node is drained and avoids hosting leaders, or `nil` if the node is not drained.
    var drainedUntil: Instant?
    var inquiries = NameInquiries()
    /// The time until which client connections are refused, because another node with this node's name is running on a
    /// different data directory.
    var shutOutUntil: Instant?
    var foundingWaiters = WaitList<(Kernel) -> Void>()
    var messagesToSelf: [HealingMessage] = []

    // MARK: The catalogue

    var registrar: Registrar<CataloguePurpose>
    /// The census that this node is coordinating, if any. A census collects the cluster names from all nodes to create
    /// a new catalogue. `nextCensus` is the earliest time for the next census.
    var census: Census?
    var nextCensus: Instant
    var censusAnswer: CensusAnswer?

    // MARK: Healing

    var deadNodeDetector: DeadNodeDetector
    var healingThrottle = HealingThrottle()
    var straySchedule = StraySchedule()
    var readiness = Readiness()
    /// Client requests that wait until this node is ready. Each request may name a store whose member on this node must
    /// also be healthy.
    var readinessWaiters = WaitList<ClusterName?>()

    // MARK: Servers

    let servers = ServerTable()
    var stops = PendingStops()
    /// Client requests that wait until a write-ahead log record is durable. Records are numbered consecutively from the
    /// start of the node.
    var durableWaiters = WaitList<UInt64>()
    /// Requests to delete a member or shrink its cluster that wait because the member is busy.
    var delayedChanges: [DelayedChange] = []
    /// The new members whose creation record is not durable yet, each with the requests that wait for the record.
    var durableStarts: [ServerUID: [RequestTicket]] = [:]

    // MARK: Clusters and their members

    /// Clusters that this node is starting for a client.
    var starts: [ClusterID: ClusterStart] = [:]
    var waitingStarts: [WaitingStart] = []
    /// The members whose cluster is being deleted.
    var endingServers: [HostedServer] = []
    /// The records of deleted members and clusters. A deleted cluster is never started on this node again. If only the
    /// member was deleted, a new member of the same cluster may be created here.
    var deletions: Tombstones
    var discarded: DiscardedData
    /// The nodes that restarted with an empty data directory, as this node last reported them to its peers.
    var emptyNodes: [NodeName] = []
    /// The nodes that restarted with an empty data directory according to the reports of all nodes, as last written to
    /// the log output.
    var loggedEmptyNodes: [NodeName] = []

    // MARK: State machines

    /// The highest version of each state machine that clusters are approved to run.
    var approvals: ApprovalBook
    var treeNames: SavedValue<UsedTreeNames>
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
    /// Returns a monotonic time in nanoseconds that, unlike `now`, also advances during a turn. The kernel's owner sets
    /// this closure. The kernel uses the time to limit the work in each turn, so that a slow state machine does not
    /// delay other clusters, and to report slow state machines.
    package var stopwatch: () -> UInt64 = { 0 }

    // MARK: Storage

    /// The most recent status that the write-ahead log has reported.
    var walStatus = WALStatus()
    /// Maintains the files of all members on this node.
    private(set) lazy var logs = LogStore(host: KernelLogHost(kernel: self), settings: LogSettings(configuration))
    var disk: DiskHealth
    var capacity: NodeCapacity
    /// The time since which the node has lacked the disk space or memory for new commands, or `nil` if the node has
    /// enough.
    var fullSince: Instant?
    /// Whether the node has lacked disk space or memory for so long that its leaders should transfer leadership. Pings
    /// report this flag to other nodes.
    var isFull = false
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
    /// The earliest time at which any member retries a failed read of a segment or snapshot.
    var nextReadRetry: Instant?

    // MARK: Archives

    var recentSnapshots: RecentSnapshots
    /// A placeholder ID that is used as the leader's ID while a member receives entries from an archive. No real member
    /// has this ID.
    let restoreSource: ServerUID
    /// The staged members and frozen copies. Each has `staging` set.
    var restoredServers: [HostedServer] = []
    /// Whether any of `restoredServers` may have a step to take.
    var hasOpenRestores = false
    var restoreDecisions: SavedValue<[ServerUID: RestoreDecision]>

    /// Creates a kernel, and recovers every member that was found on disk.
    ///
    /// A member is halted if its state machine is not registered or rejects its configuration. A member enters the
    /// `lost` state if its Raft log is inconsistent. Neither failure affects the other members.
    ///
    /// - Parameters:
    ///   - identity: This node's identity, including the incarnation number of this run.
    ///   - numbers: The random numbers that identify this run of the node and the previous run.
    ///   - seeds: The nodes from the `peers` setting, which may include this node.
    ///   - recovered: The state that recovery found on disk.
    ///   - seed: The seed for all random values, such as delays and new IDs.
    ///   - wallClock: The current time in nanoseconds since 1970.
    ///   - applyMark: The marker in which the kernel records which entries it is applying.
    package init(
        identity: Hello.Node, start numbers: (number: UInt64, previous: UInt64) = (0, 0),
        configuration: KernelConfiguration, registry: MachineRegistry,
        seeds: [(name: NodeName, address: NodeAddress)], recovered: RecoveredNode, seed: UInt64, now: Instant,
        wallClock: UInt64, applyMark: ApplyMark = ApplyMark()
    ) {
        self.applyMark = applyMark
        self.identity = identity
        self.start = Hello.Start(
            number: numbers.number, previous: numbers.previous, lastBatch: recovered.start.lastBatch)
        walStatus = recovered.start.status
        self.configuration = configuration
        appendWindow = AppendWindow(bytes: configuration.appendWindowBytes)
        workers = MachineWorkers(count: configuration.machineThreads)
        storagePolicies = StoragePolicies(configuration)
        capacity = NodeCapacity(configuration)
        entryMemory = EntryMemory(limit: configuration.memoryTableBytes)
        answerBudget = AnswerBudget(limit: configuration.memoryPlan?.answers ?? .max)
        var registry = registry
        registry.register(hidden: Catalogue.self)
        self.registry = registry
        approvals = ApprovalBook(recovered, isManual: configuration.machineUpgrade == .manual, registry)
        treeNames = SavedValue(recovered.treeNames ?? UsedTreeNames())
        distrusted = SavedValue(recovered.distrusted ?? [:])
        restoreDecisions = SavedValue(recovered.restores ?? [:])
        random = SplitMix64(seed: seed)
        var own = SplitMix64(seed: ~seed)
        recentSnapshots = RecentSnapshots(start: own.next())
        restoreSource = ServerUID.random(using: &own)
        self.now = now
        ownClock = WallClock(wallClock, at: now)
        disk = DiskHealth(now: now)
        nextHousekeeping = now
        discarded = DiscardedData(now: now)
        nextRecording = now + .seconds(1)
        deletions = Tombstones(
            Tombstones.Limits(
                all: configuration.deletionsMax, least: configuration.deletionsMin, time: configuration.deletionMemory))
        sweep = Sweep(now: now)
        let foundingDelay = configuration.awaitsFleet ? configuration.redialDelay.upperBound * 2 : .zero
        rosterBook = RosterBook(
            recovered.roster ?? Roster(), founding: FoundingState(waitingFor: foundingDelay, now: now))
        configuredPeers = seeds.map(\.name).filter { $0 != identity.name }
        startedAt = now
        registrar = Registrar(incarnation: identity.incarnation, now: now)
        nextCensus = now
        deadNodeDetector = DeadNodeDetector(
            stableAfter: configuration.stableAfter, deadAfter: configuration.replaceAfter)
        deadNodeDetector.cameUp(identity.id, at: now)
        recoverRoster(of: recovered)
        for seed in seeds where seed.name != identity.name {
            let peer = findOrAddPeer(named: seed.name, at: seed.address)
            if peer.address != seed.address { peer.seedAddress = seed.address }
        }
        for server in recovered.lost { quarantine(server, because: server.damage?.description) }
        for server in recovered.servers { addToGate(server.creation) }
        for server in inOrderOfRecovery(recovered.servers) { recover(server) }
        recoverDeletions(of: recovered)
        dropFinishedDecisions()
        counters.serversRecovered = UInt64(recovered.servers.count { !$0.creation.clusterName.isCatalogue })
        logs.logFilesClosed(recovered.closedFiles)
        // Remove the files of deleted members that remain because the node exited before it could remove them.
        for uid in recovered.deletedDirectories { start(.removeServer(keeping: nil), of: uid, .removal) }
        saveApprovals()
        updatePlanner()
        updateCapacity()
    }

    // MARK: Leadership

    /// Asks the leader `server` to transfer leadership to `target`, as a client's transfer request would.
    package func transferLeadership(of server: HostedServer, to target: ServerUID) {
        step(server, .transferLeadership(to: target, giveUpAt: now + .seconds(2)))
    }

    /// Makes `server` start an election, as a client's election request would.
    package func triggerElection(of server: HostedServer) {
        if server.nameCheck?.mode != .private { setStartMode(.named, of: server) }
        choose(server, for: server.core.term.next)
        step(server, .triggerElection)
    }

    // MARK: Metrics

    /// The bucket bounds of the latency histograms in nanoseconds, from 0.1 milliseconds to 10 seconds.
    static let latencyBounds: [UInt64] = [
        100, 250, 500, 1_000, 2_500, 5_000, 10_000, 25_000, 50_000, 100_000, 250_000, 500_000, 1_000_000, 2_500_000,
        5_000_000, 10_000_000,
    ].map { $0 * 1_000 }
}
