import FlotillaSecurity
import FlotillaWire
import Logging
import NIOCore

/// The client's internal state and logic. Used only on the client's event loop, and none of its methods suspends.
///
/// **The main loop** consists of `drain` and `endTurn`. A *turn* is one tick of the event loop.
///
/// 1. A caller's thread encodes a command or query, an *operation*, into a `SubmittedFrame` of the `SubmissionQueue`,
///    and wakes the event loop.
/// 2. `drain` takes the submitted frames. Each operation gets a `Slot` in the `SlotTable`, and the slot's index becomes
///    part of the operation's correlation number. The frames are queued in the `ClusterRoute` of their cluster.
/// 3. `flush` writes the frames to the right connection, once the cluster's leader is known and a session is open.
///    Commands get their serial numbers and checksums only at this point.
/// 4. A response is matched to its slot. The result resumes the caller's task or is collected in a `PipelineRecord`.
/// 5. `endTurn` runs after each read. It releases the capacity of completed operations, delivers the pipelines'
///    results, and calls `drain` again.
///
/// While operations are in flight, `sweep` checks their deadlines every 20 milliseconds.
///
/// The class is split into these files:
///
/// - `+Sending`, `+Receiving`, `+Retries`: write frames, read frames, and resend operations after a failure.
/// - `+Locating`: finds the members and the leader of a cluster.
/// - `+Sessions`, `+KeepAlive`, `+SessionMessages`: open sessions, keep them alive, and receive their messages.
/// - `+Deadlines`, `+Shutdown`: fail operations that get no response.
/// - `+Connecting`, `+NodeDiscovery`, `+NodeRequests` (in Connections): connect to nodes, discover the fleet's nodes,
///   and send requests other than commands and queries.
/// - `+SilentConnections`, `+Balancer`, `+LaggingMembers`: work around unresponsive nodes, unreachable nodes and
///   lagging members.
final class ClientCore {
    /// How often deadlines are checked while operations or requests are pending.
    static let sweepInterval = TimeAmount.milliseconds(20)

    let configuration: ClientConfiguration
    let endpoints: [NodeAddress]
    /// The node that responded first to the last `sendToAnyNode` request. The next such request goes to this node
    /// first.
    var quickestNode: NodeAddress?
    let submissions: SubmissionQueue
    let wakeUps: WakeUpHolder
    let eventLoop: any EventLoop
    let logger: Logger
    /// The TLS settings for new connections, or `nil` if TLS is not used or the certificates are not loaded yet.
    var security: TLSSettings?
    /// The error message of the last failed attempt to load the certificates that the client needs to connect.
    var certificateProblem: String?
    /// The task that reloads the certificate files when they change.
    var follower: Task<Void, Never>?
    let clientNumber = UInt64.random(in: 1...UInt64.max)

    var counters = ClientCounters()
    var table = SlotTable()
    /// The cluster and the connection index of each route, indexed by the route number that the submission queue
    /// assigned.
    var routes: [(route: ClusterRoute, lane: Int)?] = []
    /// The state machine name and the cluster ID that a route requires of its cluster, by route number. Routes without
    /// such a requirement have no entry.
    private(set) var expectations: [Int: (machine: String?, identity: ClusterID?)] = [:]
    /// The routing state of all clusters that the client has used, in order of first use.
    private(set) var clusters: [ClusterRoute] = []
    private var clustersByName: [ClusterName: ClusterRoute] = [:]
    /// Additional routes for local queries that must run on one specific member.
    private var routesToMembers: [ServerID: ClusterRoute] = [:]
    /// The clusters for which a queued operation failed or was cancelled in the current turn, so that `endTurn` must
    /// remove it from its frame.
    private var clustersWithAbandoned: [ClusterRoute] = []
    /// The clusters that have pending work. `drain` flushes only these clusters, because there may be thousands of idle
    /// clusters.
    private var clustersToFlush: [ClusterRoute] = []
    /// The connections that were written to, but not flushed yet.
    var unflushed: [NodeConnection] = []
    var pipelines: [Int: PipelineRecord] = [:]
    /// The client's links to nodes, in order of first use. There are few links, so a linear search is sufficient.
    var links: [NodeLink] = []
    /// The connections that are being opened and are not assigned to a link, by connection number.
    var spares: [Int: (connection: NodeConnection, ended: (NodeConnection?) -> Void)] = [:]
    var balancer = BalancerSearch()
    /// Whether the next periodic check for unresponsive connections is scheduled.
    var isWatching = false
    /// Whether request deadlines are extended while large responses are arriving. Set by
    /// `FlotillaClient.waitBehindLongAnswers`.
    var waitsBehindLongAnswers = false
    var isShutDown = false
    /// The names and addresses of the nodes that connected nodes have listed.
    var knownNodes: [NodeName: NodeAddress] = [:]
    /// The time at which each node in `knownNodes` last appeared in a node's list.
    var nodesLastListed: [NodeName: NIODeadline] = [:]
    /// The pending `waitForFleet` calls, which complete once the client has tried to connect to every node.
    var fleetWaiters: [FleetWaiter] = []
    /// The pending `waitUntilReachable` calls, which complete once any node is connected.
    var reachableWaiters: [(deadline: NIODeadline, complete: (Result<Void, FlotillaError>) -> Void)] = []

    private var nextConnectionNumber = 1
    private var dirtyPipelines: [PipelineRecord] = []
    private var freedCount = 0
    private var freedBytes = 0
    /// Whether an operation that was waiting at the limit of operations in flight has timed out or been cancelled. The
    /// operations queued behind it may then fit within the limit.
    var hasWaiterGivenUp = false
    var sweepScheduled = false
    /// A lower bound on the deadlines of all operations in flight.
    var earliestDeadline = NIODeadline.distantFuture

    init(
        configuration: ClientConfiguration, endpoints: [NodeAddress], submissions: SubmissionQueue,
        security: TLSSettings?, eventLoop: any EventLoop
    ) {
        self.configuration = configuration
        self.endpoints = endpoints
        self.submissions = submissions
        wakeUps = WakeUpHolder(submissions, on: eventLoop)
        self.security = security
        self.eventLoop = eventLoop
        logger = configuration.logger
    }

    func makeBackOff() -> BackOff {
        BackOff(
            minimum: configuration.minimumBackOff.timeAmount, maximum: configuration.maximumBackOff.timeAmount)
    }

    func allocateConnectionNumber() -> Int {
        defer { nextConnectionNumber += 1 }
        return nextConnectionNumber
    }

    /// Returns the routing state of a cluster, and creates the state on first use.
    func cluster(_ name: ClusterName) -> ClusterRoute {
        if let cluster = clustersByName[name] { return cluster }
        let cluster = makeRoute(to: name, on: nil)
        clustersByName[name] = cluster
        return cluster
    }

    /// Returns the route for queries to the cluster's member on `node`, and creates the route on first use.
    private func member(of name: ClusterName, on node: NodeName) -> ClusterRoute {
        let id = ServerID(cluster: name, node: node)
        let route = routesToMembers[id] ?? makeRoute(to: name, on: node)
        routesToMembers[id] = route
        return route
    }

    private func makeRoute(to name: ClusterName, on node: NodeName?) -> ClusterRoute {
        let refusals = BackOff(minimum: .milliseconds(4), maximum: .milliseconds(200))
        let locates = BackOff(
            minimum: configuration.minimumBackOff.timeAmount,
            maximum: min(configuration.maximumBackOff.timeAmount, .milliseconds(200)))
        let cluster = ClusterRoute(
            name: name, node: node, lanes: configuration.connectionsPerNode, backOff: locates, refusalBackOff: refusals)
        clusters.append(cluster)
        return cluster
    }

    /// Marks a cluster so that the next `drain` writes its queued frames. `flush` marks the cluster again for as long
    /// as the cluster has pending work.
    func markForFlush(_ cluster: ClusterRoute) {
        guard !cluster.isMarkedForFlush else { return }
        cluster.isMarkedForFlush = true
        clustersToFlush.append(cluster)
    }

    /// Moves newly submitted operations from the submission queue to their clusters' queues, and writes all frames that
    /// can be sent.
    func drain() {
        var taken = submissions.drain()
        add(taken.pipelines)
        let isLate = isShutDown && !taken.frames.isEmpty
        // Move each buffer out of its frame. The buffers are later modified in place, and a second reference would
        // trigger a copy-on-write.
        for position in taken.frames.indices {
            let buffer = taken.frames[position].removeBuffer()
            enqueue(taken.frames[position], buffer)
        }
        if isLate { failEverything() }
        rejectMismatches(taken.frames)
        if !taken.isIdle { ensureSweep() }
        flushMarkedClusters()
    }

    private func flushMarkedClusters() {
        let waiting = clustersToFlush
        clustersToFlush.removeAll(keepingCapacity: true)
        for cluster in waiting { cluster.isMarkedForFlush = false }
        flush(waiting)
    }

    /// Creates the records of new pipelines. Must be called before any result is reported to those pipelines.
    func add(_ new: [SubmissionQueue.NewPipeline]) {
        for (number, deliver) in new { pipelines[number] = PipelineRecord(number: number, deliver: deliver) }
    }

    private func enqueue(_ submitted: SubmittedFrame, _ buffer: consuming ByteBuffer) {
        let (cluster, lane) = route(submitted.route)
        let frame = OutFrame(kind: submitted.kind, buffer: buffer, from: submissions)
        table.add(submitted, as: frame)
        var record: PipelineRecord?
        var first = 0
        for run in submitted.runs {
            earliestDeadline = min(earliestDeadline, run.deadline)
            if case .pipeline(let number) = run.sink {
                if record?.number != number { record = pipelines[number] }
                record?.open(run.end - first)
            }
            first = run.end
        }
        cluster.lanes[lane][frame.kind.rawValue].waiting.append(frame)
        markForFlush(cluster)
    }

    /// Returns the cluster of a route number, and the index of the connection (the lane) that the route uses.
    func route(_ number: Int) -> (ClusterRoute, Int) {
        while routes.count <= number { routes.append(nil) }
        if let known = routes[number] { return known }
        let key = submissions.key(ofRoute: number)
        let route = key.node.map { member(of: key.cluster, on: $0) } ?? cluster(key.cluster)
        let made = (route: route, lane: key.lane % configuration.connectionsPerNode)
        routes[number] = made
        route.routeNumbers.append(number)
        if key.machine != nil || key.identity != nil { expectations[number] = (key.machine, key.identity) }
        return made
    }

    /// Removes the record of a released pipeline, as soon as the results of its pending operations have been delivered.
    func forget(pipeline number: Int) {
        drain()
        guard let record = pipelines[number] else { return }
        record.isForgotten = true
        if record.isOver { pipelines[number] = nil }
    }

    // MARK: - Completing operations

    /// Fails an operation and frees its slot. The operation counts towards the limit of operations in flight until
    /// `endTurn`.
    func finish(_ number: Int, _ error: any Error) {
        let slot = table.remove(number)
        freedCount += 1
        freedBytes += slot.length
        if case .queued = slot.state {
            slot.frame?.abandonedCount += 1
            let (cluster, _) = route(slot.route)
            if !cluster.hasAbandoned { clustersWithAbandoned.append(cluster) }
            cluster.hasAbandoned = true
        }
        if slot.serial > 0 { route(slot.route).0.session.close(slot.serial, of: slot.session) }
        if let caller = slot.caller {
            caller.resume(.failure(error))
        } else if let record = pipelines[slot.pipeline] {
            let error = (error as? FlotillaError) ?? FlotillaError(.internalError, "\(error)")
            collect(slot.correlation, isAnswer: slot.kind.isQuery, error, for: record)
        } else {
            counters.unnotifiedFailures += 1
        }
    }

    /// Records the number and size of operations that have received a result. `endTurn` subtracts them from the
    /// operations in flight.
    func releaseAtEndOfTurn(_ count: Int, bytes: Int) {
        freedCount += count
        freedBytes += bytes
    }

    /// Stores a failed operation's error in its pipeline's record, for delivery by `endTurn`.
    func collect(_ correlation: UInt64, isAnswer: Bool, _ error: FlotillaError, for record: PipelineRecord) {
        if record.collect(correlation, isAnswer: isAnswer, error) { dirtyPipelines.append(record) }
    }

    /// Prepares a pipeline's record for replies that are slices of `body`. They are delivered at the end of the turn.
    func begin(_ body: ByteBuffer, for pipeline: Int) -> PipelineRecord? {
        guard let record = pipelines[pipeline] else { return nil }
        if record.begin(body) { dirtyPipelines.append(record) }
        return record
    }

    /// Releases the capacity of completed operations, delivers the pipelines' results, and sends newly submitted
    /// operations. Must be called after any code that can complete operations.
    func endTurn() {
        guard freedCount > 0 || hasWaiterGivenUp || !dirtyPipelines.isEmpty else { return }
        hasWaiterGivenUp = false
        while let cluster = clustersWithAbandoned.popLast() { dropAbandoned(of: cluster) }
        let mustDrain = submissions.release(count: freedCount, bytes: freedBytes)
        freedCount = 0
        freedBytes = 0
        let dirty = dirtyPipelines
        dirtyPipelines.removeAll(keepingCapacity: true)
        for record in dirty {
            record.flush()
            if record.isOver { pipelines[record.number] = nil }
        }
        if mustDrain { drain() } else { flushMarkedClusters() }
    }
}
