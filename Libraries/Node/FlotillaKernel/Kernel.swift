import FlotillaConsensus
import FlotillaFleet
import FlotillaLog
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// A node without its threads, sockets and files: the Raft servers on it with their state machines, and what it knows
/// of other nodes and of clients.
///
/// The kernel never waits, never reads a clock and does no I/O. So the same code runs in a node, in the simulator and
/// in tests. It is not thread-safe: one thread owns it.
///
/// ## The main loop
///
/// The owner of the kernel, such as `NodeRuntime`, runs it in turns:
///
/// 1. It calls `setTime` and reports all that has happened: bytes that have arrived (`receive`), records that are
///    durable (`walCompleted`), background jobs that have ended (`jobEnded`), a deadline that has passed (`advance`).
/// 2. It calls `endTurn`. Each server to which something has happened writes and sends its new entries, applies
///    committed ones to its state machine, and answers clients.
/// 3. It carries out `output`: writes records to the write-ahead log, sends frames, starts jobs, connects to nodes. How
///    that ends is reported in a later turn.
///
/// So the commands that arrive together share a write to the disk and a message to each follower.
///
/// ## One command
///
/// `receiveCommands` appends a client's command to the open batch. `endTurn` puts the batch into `output`
/// and has the consensus send it to the followers. Once a majority has it on disk, `applyCommitted` applies it and
/// writes the reply to the client's connection.
///
/// ## Where things are
///
/// The kernel is one class with an extension for each topic. The folders are:
///
/// - `Turn`: the end of a turn and its budget of time, deadlines, periodic checks
/// - `Clocks`: wall clocks, and the times that entries carry
/// - `Connections`: the handshake, and frames in and out
/// - `Sending`: how clusters share the connection to another node
/// - `Answers`: how they share the memory for answers, and the work that waits for it
/// - `Capacity`: how they share the node's memory and disk space, and backpressure near a limit
/// - `Access`: who may send them
/// - `Peers`: other nodes, and whether they are up
/// - `Fleet`: the roster of all nodes, their marks and format levels
/// - `Names`, `Catalogue`: which cluster has a name, by the nodes and by the catalogue
/// - `Compatibility`: what each release, format level and founding state permits
/// - `Unfounded`: the procedures of a fleet that has no catalogue yet
/// - `Healing`, `Leadership`: the replacement of dead and lost members, and automatic leadership transfers
/// - `Readiness`: whether this node does its part
/// - `Servers`: the servers of this node, recovered, stopped or damaged
/// - `Clusters`, `Membership`: clusters that are created and deleted, and their members
/// - `Consensus`: between a server's Raft core (`FlotillaConsensus`) and the rest of the node
/// - `Commands`, `Queries`, `Clients`: what clients send
/// - `Machines`: the effects, versions and failures of state machines
/// - `Comparison`: whether the members of a cluster have come to the same state
/// - `Storage`, `Snapshots`, `Archives`: background jobs, reads from segments, when to take snapshots, backups
///
/// The rules for nodes, healing and histories are in `FlotillaFleet`. The kernel supplies their facts and acts on their decisions.
/// `FlotillaLog` owns the servers' files: flushing, compaction, repair and snapshot transfer.
///
/// State lives in three classes: `HostedServer` has what belongs to one server, `Peer` what is known of another node,
/// and `Link` what waits on a connection. The kernel itself has the tables of these, and what all servers share.
public final class Kernel {
    /// What the owner must do at the end of a turn.
    public struct Output {
        /// Records for the write-ahead log, in order.
        public var records: [WALRecord] = []
        /// Connections with something to send; `Link.drain` hands it over.
        public var links: [Link] = []
        /// Nodes to connect to. Each is answered by `connected` or `connectFailed`.
        public var dials: [Dial] = []
        /// Background jobs on the files of servers. Each is answered by `jobEnded`.
        package var jobs: [StorageJob] = []
        /// Handlers that state machines call, in order.
        public var calls: [HandlerCall] = []
        /// Deleted servers that the write-ahead log may forget.
        package var settledDeletions: [ServerUID] = []
        /// Why the node must end: it can't rely on its disk. `nil` while it can.
        public var failure: StorageError?
        /// Events for the log of the process.
        public var events: [KernelEvent] = []
        package var healing: [HealingEvent] = []
        package var audits: [AuditRecord] = []
        package var warnings: [MachineWarning] = []
    }

    /// A node to connect to.
    public struct Dial: Sendable {
        /// Identifies the attempt; never used twice.
        let number: UInt64
        /// The node's name.
        public let name: NodeName
        /// The address to connect to.
        public let address: NodeAddress
    }

    // MARK: This node

    let identity: Hello.Node
    /// By this, other nodes recognise an old copy of this node's data directory.
    let start: Hello.Start
    let configuration: KernelConfiguration
    /// What servers keep of their logs, by the names of their clusters.
    let storagePolicies: StoragePolicies
    let registry: MachineRegistry
    /// All randomness comes from here, so that a simulation can be repeated.
    var random: SplitMix64
    /// Whether the node is stopping: it dials nobody and takes no commands.
    var isStopping = false
    var counters = NodeCounters()
    /// The time from a leader's receipt of a command until it has applied it.
    var commitLatency = NamedHistogram("commit_latency_nanoseconds", bounds: Kernel.latencyBounds)

    /// The name of this node.
    package var name: NodeName { identity.name }
    /// How long the owner gives a connection to another node to be opened and encrypted.
    package var dialPatience: Duration { min(max(configuration.helloPatience, .seconds(5)), .seconds(600)) }
    /// Metrics that the owner adds to those of the node.
    package var hostValues: [NamedValue] = []

    // MARK: Turn

    /// What the owner takes and carries out after `endTurn`.
    public var output = Output()
    /// The steady clock, as the owner said last. It never goes back.
    var now: Instant
    /// Servers to which something has happened in this turn, each once; they have `isDirty` set.
    var dirtyServers: [HostedServer] = []
    /// Servers where a request or a job may time out. Periodic checks look only at these. They have `isTracked` set.
    var trackedServers: [HostedServer] = []
    /// Servers that have applied more than the log of the node says. They have `isUnrecorded` set.
    var unrecordedServers: [HostedServer] = []
    var deadlines = DeadlineHeap()
    var budget = TurnBudget()
    var eventLoopLoad = EventLoopLoad()
    var prefetcher = Prefetcher()
    /// When periodic checks are due.
    var nextHousekeeping: Instant
    /// When those are due that run once a second only.
    var nextRecording: Instant
    /// Visits every server once a second.
    var sweep: Sweep
    /// Memory for the actions of a step, used again and again. Empty while it is lent.
    var scratch = Actions()
    /// Memory for the replies to a run of entries, used again and again. `nil` while it is lent.
    var replies: Replies? = Replies()
    /// Memory for the terms of received entries, used again and again.
    var receivedTerms: [TermRun] = []
    /// The newest entries of one server.
    var open = OpenBatch()
    /// Memory for the small batches that go to the write-ahead log.
    var recordBytes = SharedChunk()

    // MARK: Answers

    let answerBudget: AnswerBudget
    var waitingWork = WaitingWork()
    var rechecks = Rechecks()

    // MARK: Clocks

    /// The wall clock of this node.
    var ownClock: WallClock
    /// Whether the wall clock of some node that is up disagrees with this node's.
    var doClocksDisagree = false
    /// Memory for comparing the clocks of a majority, used again and again.
    var clockVotes = ClockVotes()

    // MARK: Connections and peers

    var links = LinkTable()
    /// What clients with certificates may do; `nil` if that is everything.
    var access: AccessRules?
    /// What the access file did not allow.
    var forbidden = LogRateLimiter()
    var auditTrail = AuditTrail()
    /// All other nodes that are known. Several may have one name: a node with an empty disk gets a new identity.
    var peers: [Peer] = []
    /// Those of `peers` whose identity is known.
    var peersByID: [NodeID: Peer] = [:]
    /// The number of the last dial.
    var dialNumber: UInt64 = 0
    /// Requests that wait until this node is connected with another.
    var meetNodeWaiters = WaitList<Meeting>()

    // MARK: The fleet

    var rosterBook: RosterBook
    /// The other nodes that the settings name.
    let configuredPeers: [NodeName]
    /// When this node was started.
    let startedAt: Instant
    /// Whether this node knows that the fleet has forgotten it. It serves nothing then.
    package internal(set) var isForgotten = false
    /// Until when this node is passed over as a leader; `nil` unless it is drained.
    var drainedUntil: Instant?
    var inquiries = NameInquiries()
    /// Until when clients are refused, because another disk is up under this node's name.
    var shutOutUntil: Instant?
    var foundingWaiters = WaitList<(Kernel) -> Void>()
    var messagesToSelf: [HealingMessage] = []

    // MARK: The catalogue

    var registrar: Registrar<CataloguePurpose>
    /// The census that this node coordinates, and when it may begin the next.
    var census: Census?
    var nextCensus: Instant
    var censusAnswer: CensusAnswer?

    // MARK: Healing

    var deadNodeDetector: DeadNodeDetector
    var healingThrottle = HealingThrottle()
    var straySchedule = StraySchedule()
    var readiness = Readiness()
    /// Requests that wait until this node is ready, each with its store.
    var readinessWaiters = WaitList<ClusterName?>()

    // MARK: Servers

    let servers = ServerTable()
    /// Servers that an operator has stopped.
    var stopped = StoppedServers()
    /// Servers whose data can't be trusted, or that their cluster has left behind. They take part in nothing.
    var lost: [ServerUID: LostServer] = [:]
    /// The servers that were left behind and are still to be quarantined, and the nodes that have said so. A job writes
    /// their segments.
    var leftBehindHere: [ServerUID: NodeName] = [:]
    /// Requests that wait until a record is durable, by its number among all records of this start.
    var durableWaiters = WaitList<UInt64>()
    /// Requests that wait until the change of a server is possible.
    var delayedChanges: [DelayedChange] = []
    /// New servers whose first record is not durable yet, and the requests that wait for it.
    var durableStarts: [ServerUID: [RequestTicket]] = [:]

    // MARK: Clusters and their members

    /// Clusters that this node is starting for a client.
    var starts: [ClusterID: ClusterStart] = [:]
    var waitingStarts: [WaitingStart] = []
    /// Servers whose cluster is being deleted.
    var endingServers: [HostedServer] = []
    /// Servers and clusters that were deleted. A deleted cluster is not started here again, but a new member may join
    /// one that lives on.
    var deletions: Tombstones
    var discarded: DiscardedData
    /// Servers whose cluster has lost or damaged members on other nodes.
    var serversWithLostMembers: [HostedServer] = []
    /// Nodes that came back with an empty data directory, as this node has told the others.
    var emptyNodes: [NodeName] = []
    /// Nodes that came back with an empty data directory, by the reports of all nodes, as the log of the process says.
    var loggedEmptyNodes: [NodeName] = []
    /// Empty nodes on which leaders here replace members now.
    var nodesToRebuild: [EmptyNode] = []

    // MARK: State machines

    /// Which versions of state machines clusters may run.
    var approvals: ApprovalBook
    /// Rises when a node says which state machines it has, or another version is approved. Leaders check only then
    /// whether their cluster can run a higher version.
    var versionNews = 1
    /// Identifies the executable of this process: only members that run the same one are compared. `nil` until it is
    /// known.
    var program: UInt64?
    var comparisonTurns = ComparisonTurns()
    /// Clusters whose server here was replaced since this start because its state differed from that of a majority.
    var replacedClusters: Set<ClusterID> = []
    /// Says which entries are being applied, so that the next start knows which have crashed the node.
    let applyMark: ApplyMark
    /// Runs code so that a trap in it does not end the process, and returns whether it came to its end. Set by the runtime.
    package var survives: ((@escaping () -> Void) -> Bool)?
    /// Nanoseconds that only go up, also within a turn. The owner sets it, so that a slow machine does not hold up the
    /// others. It decides how much work a turn does, and which machines are reported as slow.
    package var stopwatch: () -> UInt64 = { 0 }

    // MARK: Storage

    /// The state of the write-ahead log when it last reported.
    var walStatus = WALStatus()
    /// Maintains the files of all servers.
    private(set) lazy var logs = LogStore(host: KernelLogHost(kernel: self), settings: LogSettings(configuration))
    var disk: DiskHealth
    var capacity: NodeCapacity
    /// Since when the node has no room for commands, on disk or in memory; `nil` while it has.
    var fullSince: Instant?
    /// Whether that has lasted for long enough that others should lead. Pings say so.
    var isFull = false
    /// Whether the pings of some other node say so.
    var isAnyPeerFull = false
    var entryMemory: EntryMemory
    /// Background jobs that have not ended, by their numbers.
    var jobs: [UInt64: (server: ServerUID, work: PendingJob)] = [:]
    /// The number of the last job.
    var jobNumber: UInt64 = 0
    /// The bytes of all entries that servers have applied since the start.
    var appliedBytes = 0
    /// When the log of the process last said that there is no room for segments and snapshots.
    var dataDiskFullAt: Instant?
    /// When the first server tries a failed read again.
    var nextReadRetry: Instant?

    // MARK: Archives

    var recentSnapshots: RecentSnapshots
    /// Stands for the leader while a server takes in archived entries. No server has this identity.
    let restoreSource: ServerUID

    /// Recovers every server that was found on disk.
    ///
    /// A server whose state machine is not registered, or refuses its configuration, is halted. One whose log
    /// contradicts itself is lost. Neither concerns the other servers.
    ///
    /// - Parameters:
    ///   - identity: this node, with the incarnation of this start.
    ///   - numbers: the random numbers of this start and of the one before.
    ///   - seeds: nodes from the configuration. This node itself may be among them.
    ///   - recovered: what was found on disk.
    ///   - seed: of all randomness: delays and new identities.
    ///   - wallClock: in nanoseconds since 1970.
    ///   - applyMark: where the kernel notes which entries it is applying.
    public init(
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
        storagePolicies = StoragePolicies(configuration)
        capacity = NodeCapacity(configuration)
        entryMemory = EntryMemory(limit: configuration.memoryTableBytes)
        answerBudget = AnswerBudget(limit: configuration.memoryPlan?.answers ?? .max)
        var registry = registry
        registry.register(hidden: Catalogue.self)
        self.registry = registry
        approvals = ApprovalBook(recovered, isManual: configuration.machineUpgrade == .manual, registry)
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
        for server in inOrderOfRecovery(recovered.servers) { recover(server) }
        recoverDeletions(of: recovered)
        counters.serversRecovered = UInt64(recovered.servers.count { !$0.creation.clusterName.isCatalogue })
        logs.logFilesClosed(recovered.closedFiles)
        // The node ended before it had removed their files.
        for uid in recovered.deletedDirectories { start(.removeServer(keeping: nil), of: uid, .removal) }
        saveApprovals()
        updatePlanner()
        updateCapacity()
    }

    // MARK: Leadership

    /// Asks a leader to hand over, as a client's request does.
    package func transferLeadership(of server: HostedServer, to target: ServerUID) {
        step(server, .transferLeadership(to: target, giveUpAt: now + .seconds(2)))
    }

    /// Makes a server campaign, as a client's request does.
    package func triggerElection(of server: HostedServer) {
        if server.nameCheck?.mode != .private { setStartMode(.named, of: server) }
        choose(server, for: server.core.term.next)
        step(server, .triggerElection)
    }

    // MARK: Metrics

    /// From a tenth of a millisecond to ten seconds, in nanoseconds.
    static let latencyBounds: [UInt64] = [
        100, 250, 500, 1_000, 2_500, 5_000, 10_000, 25_000, 50_000, 100_000, 250_000, 500_000, 1_000_000, 2_500_000,
        5_000_000, 10_000_000,
    ].map { $0 * 1_000 }
}
