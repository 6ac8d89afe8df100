import FlotillaWire
import NIOCore

/// A simulated client that works in rounds, each of which consists of one request or a burst of requests. Like the SDK,
/// the client locates the leader, resends requests that were definitely not accepted, and gives up after a timeout.
final class SimulatedClient: ClientConnectionOwner {
    /// The client's cached view of a cluster's leader and members.
    struct Route {
        var cluster: ClusterID
        var leader: ServerUID?
        var members: [(uid: ServerUID, node: Int)]
    }

    let number: Int
    unowned let world: World
    var random: Randomness
    /// The random stream for decisions about sessions. It is separate so that these draws do not change the rest of the
    /// simulation.
    var sessionRandom: Randomness
    /// The random stream that decides which commands get low priority.
    var priorityRandom: Randomness
    var messages = HeardMessages()
    var connections: [Int: ClientConnection] = [:]
    private var connectionNumber = 0
    var routes: [Int: Route] = [:]
    var correlation: UInt64 = 0
    /// The current round's operations that are in flight, by correlation ID.
    var open: [UInt64: Attempt] = [:]
    var round: [Attempt] = []
    var roundNumber: UInt64 = 0
    var cluster = 0
    var wantsFollower = false
    /// The outstanding request to locate the leader, and the node to which the request was sent.
    var locating: (correlation: UInt64, node: Int)?
    /// The outstanding request to open a session, and the node to which the request was sent.
    var opening: (correlation: UInt64, node: Int)?
    /// The client's sessions, keyed by the cluster's index in the simulation's options.
    var sessions: [Int: SimulatedSession] = [:]
    var abandonedCommands: [AbandonedCommand] = []
    /// Commands and queries queued by `order(_:of:done:)`. They are sent before any randomly generated work.
    var orders: [(cluster: Int, work: ClientWork, done: (Attempt) -> Void)] = []
    var orderDone: ((Attempt) -> Void)?
    var isResting = true

    init(number: Int, world: World) {
        self.number = number
        self.world = world
        random = .of("client", number, seed: world.plan.seed)
        sessionRandom = .of("sessions of a client", number, seed: world.plan.seed)
        priorityRandom = .of("priorities of a client", number, seed: world.plan.seed)
    }

    var host: Int { SimulatedNetwork.clientsStart + number }

    /// The pause between rounds, in nanoseconds, once the history contains enough operations for the linearizability
    /// check.
    private static let longRest: ClosedRange<UInt64> = 100_000_000...600_000_000

    // MARK: Rounds

    /// Starts sending rounds of requests and session keep-alives.
    func start() {
        rest()
        keepSessions()
    }

    /// Queues a command or query to be sent in a round of its own. `done` is called when the operation has been
    /// answered or abandoned.
    func order(_ work: ClientWork, of cluster: Int, done: @escaping (Attempt) -> Void) {
        orders.append((cluster, work, done))
    }

    func rest() {
        isResting = true
        let rest = world.isRich ? Self.longRest : world.plan.options.restNanoseconds
        world.scheduler.after(random.time(rest)) { [self] in begin() }
    }

    func begin() {
        guard world.isRunning else { return }
        guard let works = nextWorks() else { return rest() }
        isResting = false
        roundNumber += 1
        wantsFollower = random.chance(perMille: 400)
        round = works.map { work in
            Attempt(client: number, cluster: cluster, work: work, invoked: world.scheduler.now)
        }
        for attempt in round { world.invoked(attempt) }
        let mine = roundNumber
        world.scheduler.after(world.plan.options.timeoutNanoseconds) { [self] in impatient(mine) }
        sendAbandonedCommand()
        pursue()
        repeatSoon()
    }

    func nextWorks() -> [ClientWork]? {
        orderDone = nil
        if !orders.isEmpty {
            let order = orders.removeFirst()
            cluster = order.cluster
            orderDone = order.done
            return [order.work]
        }
        guard world.wantsWork else { return nil }
        cluster = random.number(0...(world.plan.options.clusters.count - 1))
        let machine = world.plan.options.clusters[cluster].machine
        let count = random.number(1...world.plan.options.burst)
        let works = (0..<count).map { _ in world.drawer.draw(for: machine, cluster: cluster, progress: world.progress) }
        // Keep only the operations of the same kind as the first, because one frame cannot hold both commands and
        // queries.
        return works.filter { $0.isQuery == works[0].isQuery }
    }

    /// Abandons the unanswered operations of round `number` when the round times out. Does nothing if the round has
    /// already finished.
    func impatient(_ number: UInt64) {
        guard number == roundNumber, !isResting else { return }
        let isStuck = !open.isEmpty
        for attempt in round where !attempt.isOver {
            attempt.givenUp()
            world.givenUp(attempt)
            close(attempt)
        }
        // Discard the cached route so that the next round locates the leader again, because the unresponsive node may
        // stay down.
        routes[cluster] = nil
        if let locating { connections.removeValue(forKey: locating.node)?.close() }
        if let opening { connections.removeValue(forKey: opening.node)?.close() }
        if isStuck, random.chance(perMille: 500) { closeAll() }
        endRound()
    }

    /// Stops using a cluster whose start was abandoned. Members that have voted may still elect a leader, whose
    /// responses would wrongly be checked against the cluster that replaces the abandoned cluster.
    func leave(_ abandoned: Int) {
        routes[abandoned] = nil
        if cluster == abandoned { impatient(roundNumber) }
    }

    func endRound() {
        open.removeAll()
        locating = nil
        opening = nil
        if let attempt = round.first { orderDone?(attempt) }
        orderDone = nil
        round = []
        rest()
    }

    // MARK: Sending

    /// Sends the current round's operations that are neither finished nor in flight. First locates the leader or opens
    /// a session if necessary.
    func pursue() {
        guard !isResting, world.isRunning else { return }
        let waiting = round.filter { !$0.isOver && $0.correlation == nil }
        guard !waiting.isEmpty else { return }
        guard let route = routes[cluster], let target = target(in: route, isQuery: waiting[0].work.isQuery) else {
            return locate()
        }
        guard waiting[0].work.isQuery || hasSession(at: target) else { return }
        let part = partToSend(of: waiting)
        send(part, to: target.uid, over: connection(to: target.node))
        if part.count < waiting.count { pursueSoon() }
    }

    func target(in route: Route, isQuery: Bool) -> (uid: ServerUID, node: Int)? {
        if isQuery, wantsFollower, !route.members.isEmpty { return random.pick(route.members) }
        return route.members.first { $0.uid == route.leader }
    }

    func connection(to node: Int) -> ClientConnection {
        if let connection = connections[node] { return connection }
        messages.connected(to: node)
        connectionNumber += 1
        let connection = ClientConnection(
            from: host, to: node, owner: self, world: world, number: connectionNumber)
        connections[node] = connection
        return connection
    }

    func send(_ attempts: [Attempt], to server: ServerUID, over connection: ClientConnection) {
        let priority = priorityRandom.chance(perMille: world.plan.options.lowPerMille) ? CommandPriority.low : .normal
        for attempt in attempts {
            correlation += 1
            attempt.correlation = correlation
            attempt.copies += 1
            attempt.sends += 1
            attempt.path = CommandPath(server: server, priority: priority, connection: connection.number)
            open[correlation] = attempt
            if !attempt.work.isQuery, attempt.body.readableBytes == 0 || attempt.place == nil { seal(attempt) }
        }
        connection.send { buffer in
            if attempts[0].work.isQuery {
                buffer.writeFrame(.queries) { Self.write(queries: attempts, to: server, into: &$0) }
            } else {
                buffer.writeFrame(.commands) { Self.write(commands: attempts, priority, to: server, into: &$0) }
            }
        }
        if priority == .low, !attempts[0].work.isQuery { world.report.lowCommands += attempts.count }
    }

    /// Assigns the command a serial number if the client has a session, and encodes the body that every retry sends.
    private func seal(_ attempt: Attempt) {
        attempt.place = sessions[cluster] != nil ? sessions[cluster]?.allocateSerial() : nil
        attempt.body = ByteBuffer()
        CommandPrefix(session: attempt.place).encode(into: &attempt.body)
        attempt.work.encode(into: &attempt.body)
        attempt.checksum = attempt.body.withUnsafeReadableBytes { Checksum.crc32c($0) }
        if case .append(_, let element) = attempt.work, attempt.place != nil, let session = sessions[cluster] {
            messages.sent(element, to: session.cluster)
        }
    }

    private static func write(queries attempts: [Attempt], to server: ServerUID, into buffer: inout ByteBuffer) {
        let start = buffer.writerIndex
        QueryBatch.begin(target: server, consistency: .consistent, into: &buffer)
        for attempt in attempts {
            QueryBatch.append(correlation: attempt.correlation ?? 0, into: &buffer) { attempt.work.encode(into: &$0) }
        }
        QueryBatch.setCount(attempts.count, from: start, in: &buffer)
    }

    private static func write(
        commands attempts: [Attempt], _ priority: CommandPriority, to server: ServerUID, into buffer: inout ByteBuffer
    ) {
        let start = buffer.writerIndex
        CommandBatch.begin(target: server, priority: priority, into: &buffer)
        for attempt in attempts {
            CommandBatch.append(correlation: attempt.correlation ?? 0, into: &buffer) {
                $0.writeImmutableBuffer(attempt.body)
            }
        }
        CommandBatch.setCount(attempts.count, from: start, in: &buffer)
    }

    /// Asks a random node for the location of the current cluster's leader.
    func locate() {
        guard locating == nil else { return }
        correlation += 1
        let node = random.number(0...(world.computers.count - 1))
        let number = correlation
        locating = (number, node)
        let request = ClientRequest.locate(
            cluster: world.name(of: cluster), waits: random.chance(perMille: 700), timeoutMilliseconds: 500)
        ask(request, as: number, of: node)
        world.scheduler.after(800_000_000) { [self] in
            guard locating?.correlation == number else { return }
            locating = nil
            // Close the connection, because the node is probably down. A running node would at least have replied that
            // it knows no leader.
            connections.removeValue(forKey: node)?.close()
            pursue()
        }
    }

    func pursueSoon() {
        let mine = roundNumber
        world.scheduler.after(random.time(1_000_000...40_000_000)) { [self] in
            guard roundNumber == mine else { return }
            pursue()
        }
    }

    func closeAll() {
        for node in connections.keys.sorted() { connections[node]?.close() }
        connections.removeAll()
    }
}
