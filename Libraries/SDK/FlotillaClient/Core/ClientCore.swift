import FlotillaSecurity
import FlotillaWire
import Logging
import NIOCore

/// The state of a client and all its work. Used only on the client's event loop; nothing in it suspends.
///
/// **The main loop** is `drain` and `endTurn`. A turn is one tick of the event loop.
///
/// 1. A caller's thread encodes a command or query, an *operation*, into a `SubmittedFrame` of the `SubmissionQueue`,
///    and wakes the event loop.
/// 2. `drain` takes the submitted frames. Each operation gets a `Slot` in the `SlotTable`, whose number is part of its
///    correlation. The frames are queued in the `ClusterRoute` of their cluster.
/// 3. `flush` writes the frames to the right connection, once the cluster's leader is known and a session is open. Only
///    now do commands get their serials and checksums.
/// 4. An answer finds its slot, and resumes the caller's task or is collected in the `PipelineRecord`.
/// 5. `endTurn` follows after each read: it frees the room of ended operations, delivers the notifications of
///    pipelines, and calls `drain` again.
///
/// While anything is open, `sweep` checks the deadlines every 20 milliseconds.
///
/// The parts of this class, by file:
///
/// - `+Sending`, `+Receiving`, `+Retries`: frames out, frames in, and what is sent again after a failure.
/// - `+Locating`: finds the members and the leader of a cluster.
/// - `+Sessions`, `+KeepAlive`, `+SessionMessages`: opens sessions, keeps them alive, and receives messages to them.
/// - `+Deadlines`, `+Shutdown`: how operations end without an answer.
/// - `+Connecting`, `+NodeDiscovery`, `+NodeRequests` (in Connections): connections to nodes, finding the nodes of the
///   fleet, and requests other than commands and queries.
/// - `+SilentConnections`, `+Balancer`, `+LaggingMembers`: ways around nodes that are silent, out of reach or behind.
final class ClientCore {
    /// How often deadlines are checked while something is open.
    static let sweepInterval = TimeAmount.milliseconds(20)

    let configuration: ClientConfiguration
    let endpoints: [NodeAddress]
    /// The node that has last answered a request that any node can answer. It is asked first the next time.
    var quickestNode: NodeAddress?
    let submissions: SubmissionQueue
    let eventLoop: any EventLoop
    let logger: Logger
    /// What makes new connections encrypted; `nil` if they are not.
    var security: TLSSettings?
    /// Why the client has no certificates, though it needs some to connect.
    var certificateProblem: String?
    /// Looks whether the certificates change.
    var follower: Task<Void, Never>?
    let clientNumber = UInt64.random(in: 1...UInt64.max)

    var counters = ClientCounters()
    var table = SlotTable()
    /// By the numbers that the submission queue has given them.
    var routes: [(route: ClusterRoute, lane: Int)?] = []
    /// The machine and the identity that the cluster of a route must have, for the routes that name one.
    private(set) var expectations: [Int: (machine: String?, identity: ClusterID?)] = [:]
    /// In the order of their first use.
    private(set) var clusters: [ClusterRoute] = []
    private var clustersByName: [ClusterName: ClusterRoute] = [:]
    /// Further routes, for queries at one member.
    private var routesToMembers: [ServerID: ClusterRoute] = [:]
    /// The clusters for which an operation has ended in this turn before it was sent.
    private var clustersWithAbandoned: [ClusterRoute] = []
    /// The clusters for which something waits. `drain` only flushes these, since there may be thousands of idle ones.
    private var clustersToFlush: [ClusterRoute] = []
    /// The connections that were written to, but not flushed yet.
    var unflushed: [NodeConnection] = []
    var pipelines: [Int: PipelineRecord] = [:]
    /// In the order of their first use. There are few.
    var links: [NodeLink] = []
    /// Connections that are being opened and belong to no link, by their numbers.
    var spares: [Int: (connection: NodeConnection, ended: (NodeConnection?) -> Void)] = [:]
    var balancer = BalancerSearch()
    /// Whether the next tick for the connections is scheduled.
    var isWatching = false
    /// See `FlotillaClient.waitBehindLongAnswers`.
    var waitsBehindLongAnswers = false
    var isShutDown = false
    /// The nodes that other nodes have named, with the addresses that they gave.
    var knownNodes: [NodeName: NodeAddress] = [:]
    /// When a node has last named each of them.
    var nodesLastListed: [NodeName: NIODeadline] = [:]
    /// Called back once the client has tried to connect to each node.
    var fleetWaiters: [FleetWaiter] = []
    /// Called back once any node is connected.
    var reachableWaiters: [(deadline: NIODeadline, complete: (Result<Void, FlotillaError>) -> Void)] = []

    private var nextConnectionNumber = 1
    private var dirtyPipelines: [PipelineRecord] = []
    private var freedCount = 0
    private var freedBytes = 0
    /// Whether an operation has given up waiting for room. There may be room for those behind it then.
    var hasWaiterGivenUp = false
    var sweepScheduled = false
    /// No open operation has an earlier deadline.
    var earliestDeadline = NIODeadline.distantFuture

    init(
        configuration: ClientConfiguration, endpoints: [NodeAddress], submissions: SubmissionQueue,
        security: TLSSettings?, eventLoop: any EventLoop
    ) {
        self.configuration = configuration
        self.endpoints = endpoints
        self.submissions = submissions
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

    /// The route to a cluster, made at its first use.
    func cluster(_ name: ClusterName) -> ClusterRoute {
        if let cluster = clustersByName[name] { return cluster }
        let cluster = makeRoute(to: name, on: nil)
        clustersByName[name] = cluster
        return cluster
    }

    /// The route to the member on a node, made at its first use.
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

    /// Has the next `drain` flush a cluster, and each later one while something waits for it.
    func markForFlush(_ cluster: ClusterRoute) {
        guard !cluster.isMarkedForFlush else { return }
        cluster.isMarkedForFlush = true
        clustersToFlush.append(cluster)
    }

    /// Takes the submitted operations, and writes what can be written.
    func drain() {
        var taken = submissions.drain()
        add(taken.pipelines)
        let isLate = isShutDown && !taken.frames.isEmpty
        // The buffers are changed in place later. Moving them out one by one avoids a copy, which a second reference
        // would cause.
        for position in taken.frames.indices {
            let buffer = taken.frames[position].removeBuffer()
            enqueue(taken.frames[position], buffer)
        }
        if isLate { failEverything() }
        rejectMismatches(taken.frames)
        if !taken.isIdle { ensureSweep() }
        let waiting = clustersToFlush
        clustersToFlush.removeAll(keepingCapacity: true)
        for cluster in waiting { cluster.isMarkedForFlush = false }
        flush(waiting)
    }

    /// Keeps records of new pipelines. Must be called before anything is reported to these.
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

    /// The cluster and the connection lane for a route's number.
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

    /// Drops a pipeline that was released. Its open operations are still notified.
    func forget(pipeline number: Int) {
        drain()
        guard let record = pipelines[number] else { return }
        record.isForgotten = true
        if record.isOver { pipelines[number] = nil }
    }

    // MARK: - The end of an operation

    /// Fails an operation and frees its slot. Its room is released at the end of the turn.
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

    /// Counts operations that were answered. Their room is released at the end of the turn.
    func releaseAtEndOfTurn(_ count: Int, bytes: Int) {
        freedCount += count
        freedBytes += bytes
    }

    /// Keeps a failure for the pipeline until the end of the turn.
    func collect(_ correlation: UInt64, isAnswer: Bool, _ error: FlotillaError, for record: PipelineRecord) {
        if record.collect(correlation, isAnswer: isAnswer, error) { dirtyPipelines.append(record) }
    }

    /// Prepares a pipeline's record for replies that are slices of `body`. They are delivered at the end of the turn.
    func begin(_ body: ByteBuffer, for pipeline: Int) -> PipelineRecord? {
        guard let record = pipelines[pipeline] else { return nil }
        if record.begin(body) { dirtyPipelines.append(record) }
        return record
    }

    /// Releases the room of ended operations, delivers the notifications of pipelines, and sends what was submitted in
    /// the meantime. Must be called after everything that can end operations.
    func endTurn() {
        guard freedCount > 0 || hasWaiterGivenUp || !dirtyPipelines.isEmpty else { return }
        hasWaiterGivenUp = false
        while let cluster = clustersWithAbandoned.popLast() { dropAbandoned(of: cluster) }
        submissions.release(count: freedCount, bytes: freedBytes)
        freedCount = 0
        freedBytes = 0
        let dirty = dirtyPipelines
        dirtyPipelines.removeAll(keepingCapacity: true)
        for record in dirty {
            record.flush()
            if record.isOver { pipelines[record.number] = nil }
        }
        drain()
    }
}
