import FlotillaConsensus
import FlotillaFleet
import FlotillaLog
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// The core of a node, without threads, sockets or files. The kernel owns an `Engine`, which replicates the node's
/// members, and manages the fleet: which nodes belong to it, which clusters exist, and where their members are.
///
/// The kernel's owner, such as `NodeRuntime`, runs the event loop that `Engine` describes. The owner calls the engine
/// directly, except for the methods in `Dispatch/Kernel+Turn.swift` and `Dispatch/Kernel+Shutdown.swift`, in which the
/// fleet has a part.
///
/// ## Source layout
///
/// The kernel is one class with an extension for each topic. The folders are:
///
/// - `Dispatch`: the engine's delegate, the handshake, the routing of requests and messages, and periodic checks
/// - `Fleet`: the roster, which lists all nodes with their statuses
/// - `Upgrades`: the choice of format levels and state machine versions
/// - `Names`, `Catalogue`: resolving cluster names and keeping them unique, by asking the nodes and the catalogue
/// - `Unfounded`: the procedures of a fleet that has no catalogue yet
/// - `Healing`, `Leadership`: the replacement of dead and `lost` members, and the placement of leaders
/// - `Readiness`: deciding whether this node is ready after it has started
/// - `Members`: when the members on this node may be stopped, started and deleted
/// - `Clusters`, `Membership`: creating and deleting clusters, and membership changes
/// - `Restores`: staged members, the replacement of clusters, and frozen copies
///
/// The rules for nodes, healing and histories are in `FlotillaFleet`. The kernel supplies the inputs of those rules and
/// acts on their decisions. `FleetMember` and `FleetPeer` hold the kernel's state of one member and one peer.
package final class Kernel {
    package let engine: Engine
    /// Draws from the engine's generator, so that simulations are reproducible.
    var random: EngineGenerator
    /// The events of both layers in order, except those that the engine has added since the kernel's last event.
    private var events: [KernelEvent] = []
    /// Additional metrics that the kernel's owner supplies for the node's overview.
    package var hostValues: [NamedValue] = []
    /// The time at which the once-per-second checks run next.
    var nextRecording: Instant

    /// The name of this node.
    package var name: NodeName { identity.name }
    var identity: Hello.Node { engine.identity }
    var configuration: KernelConfiguration { engine.configuration }
    var now: Instant { engine.now }
    var servers: ServerTable { engine.servers }
    var peers: [Peer] { engine.peers }
    var peersByID: [NodeID: Peer] { engine.peersByID }
    package var hostedServers: [HostedServer] { Array(servers) }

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
    var changeJournal = ChangeJournal()
    /// The time until which client connections are refused, because another node with this node's name is running on a
    /// different data directory.
    var shutOutUntil: Instant?
    var foundingWaiters = WaitList<(Kernel) -> Void>()
    var messagesToSelf: [HealingMessage] = []
    /// Client requests that wait until this node has connected to a particular other node.
    var meetNodeWaiters = WaitList<Meeting>()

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

    var stops = PendingStops()
    /// The memory and disk space that new members are expected to need.
    var reservations: Reservations
    /// Client requests that wait until a write-ahead log record is durable. Records are numbered consecutively from the
    /// start of the node.
    var durableWaiters = WaitList<UInt64>()
    /// Requests to delete a member or shrink its cluster that wait because the member is busy.
    var delayedChanges: [DelayedChange] = []
    /// The new members whose creation record is not durable yet, each with the requests that wait for the record.
    var durableStarts: [ServerUID: [RequestTicket]] = [:]

    // MARK: Clusters and their members

    /// Clusters that this node is starting for a client.
    var starts: [ClusterID: ClusterStart] = [:] { didSet { engine.reportEveryTurn(!starts.isEmpty) } }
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

    // MARK: Restores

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
        var registry = registry
        registry.register(hidden: Catalogue.self)
        engine = Engine(
            identity: identity, start: numbers, configuration: configuration, registry: registry, recovered: recovered,
            seed: seed, now: now, wallClock: wallClock, applyMark: applyMark)
        random = EngineGenerator(engine: engine)
        approvals = ApprovalBook(recovered, isManual: configuration.machineUpgrade == .manual, registry)
        treeNames = SavedValue(recovered.treeNames ?? UsedTreeNames())
        restoreDecisions = SavedValue(recovered.restores ?? [:])
        reservations = Reservations(timeout: configuration.stableAfter)
        discarded = DiscardedData(now: now)
        nextRecording = now + .seconds(1)
        deletions = Tombstones(
            Tombstones.Limits(
                all: configuration.deletionsMax, least: configuration.deletionsMin, time: configuration.deletionMemory))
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
        engine.attach(self)
        recoverRoster(of: recovered)
        for seed in seeds where seed.name != identity.name { engine.addSeed(named: seed.name, at: seed.address) }
        for server in recovered.lost { quarantine(server, because: server.corruption?.description) }
        for server in recovered.servers { engine.addToGate(server.creation) }
        for server in engine.inOrderOfRecovery(recovered.servers) { recover(server) }
        recoverDeletions(of: recovered)
        dropFinishedDecisions()
        engine.finishRecovery(of: recovered)
        // Remove the files of deleted members that remain because the node exited before it could remove them.
        for uid in recovered.deletedDirectories { removeFiles(of: uid) }
        saveApprovals()
        updatePlanner()
        updateCapacity()
    }

    // MARK: Events

    /// Adds an event for the node's log output.
    func log(_ event: KernelEvent) {
        events += engine.drainEvents().map(KernelEvent.engine)
        events.append(event)
    }

    /// Removes and returns the events of both layers, in order.
    package func drainEvents() -> [KernelEvent] {
        guard !events.isEmpty || !engine.output.events.isEmpty else { return [] }
        return exchange(&events, with: []) + engine.drainEvents().map(KernelEvent.engine)
    }
}

struct EngineGenerator: RandomNumberGenerator {
    let engine: Engine

    func next() -> UInt64 { engine.nextRandom() }
}
