import FlotillaConsensus
import FlotillaKernel
import FlotillaMachine
import FlotillaSimulation
import FlotillaWire
import NIOCore

/// The client of a test cluster. It sends one request at a time, and runs the simulation until it is answered.
final class TestCaller: ClientConnectionOwner {
    /// An answer, and the member that gave it.
    struct Answer {
        var bytes: ByteBuffer
        var index: LogIndex
        var member: Int
    }

    static let machineName = "machine"
    // The name is valid.
    static let clusterName = try! ClusterName("test")
    /// How much virtual time a call may take, in nanoseconds.
    private static let patience: UInt64 = 20_000_000_000

    private unowned let world: World
    private let rules: RuleCheck
    private var connections: [Int: ClientConnection] = [:]
    private var correlation: UInt64 = 0
    private var results: [UInt64: (index: LogIndex, reply: ByteBuffer)] = [:]
    private var refusals: [UInt64: FlotillaError] = [:]
    private var responses: [UInt64: ClientResponse] = [:]
    private var events: [SessionID: [SessionEvents.Event]] = [:]
    private var sessions: [SessionID] = []

    init(_ world: World, _ rules: RuleCheck) {
        self.world = world
        self.rules = rules
    }

    // MARK: Connections

    func received(_ type: FrameType, correlation: UInt64, body: ByteBuffer, on connection: ClientConnection) {
        do throws(WireError) {
            var reader = WireReader(body)
            switch type {
            case .results, .answers: _ = try ResultBatch.decode(body) { results[$0] = ($1, $2) }
            case .rejections:
                let rejections = try Rejections(from: &reader)
                for correlation in rejections.correlations { refusals[correlation] = rejections.error }
            case .sessionEvents:
                let told = try SessionEvents(from: &reader)
                events[told.session, default: []] += told.events
            default: responses[correlation] = try ClientResponse.decode(type, body: body)
            }
        } catch { preconditionFailure("a member sends what can't be read: \(error)") }
    }

    func ended(_ connection: ClientConnection) {
        if connections[connection.node] === connection { connections[connection.node] = nil }
    }

    private func connection(to member: Int) -> ClientConnection {
        if let connection = connections[member - 1] { return connection }
        let connection = ClientConnection(
            from: SimulatedNetwork.clientsStart, to: member - 1, owner: self, world: world)
        connections[member - 1] = connection
        return connection
    }

    // MARK: Time

    /// The error for something that did not happen in time.
    func failure(_ what: String) -> FlotillaError {
        if let violation = world.violation { return FlotillaError(.internalError, violation.description) }
        return FlotillaError(.noLeader, "the cluster does not \(what): \(world.stateOfClusters)")
    }

    func advance(_ nanoseconds: UInt64) throws(FlotillaError) {
        // Keeps the sessions alive meanwhile, unless their leader can't be reached. Only the test ends them.
        let end = world.scheduler.now + nanoseconds
        while world.scheduler.now < end, world.violation == nil {
            keepSessions()
            pass(min(2_000_000_000, end - world.scheduler.now))
        }
        if world.violation != nil { throw failure("go on") }
        try rules.throwIfBroken()
    }

    /// Lets virtual time pass, even if nothing happens.
    private func pass(_ nanoseconds: UInt64) {
        let end = world.scheduler.now + nanoseconds
        _ = world.advance(for: nanoseconds) { false }
        world.scheduler.skip(to: end)
    }

    func wait(_ what: String, until holds: () -> Bool) throws(FlotillaError) {
        // In steps, so that the sessions stay alive.
        for _ in 0..<10 where world.violation == nil {
            let isDone = world.advance(for: Self.patience / 10, until: holds)
            try rules.throwIfBroken()
            if isDone { return }
            keepSessions()
        }
        throw failure(what)
    }

    // MARK: Leaders

    func leader() throws(FlotillaError) -> Int {
        var found: Int?
        try wait("have a leader") {
            found = server().map(\.member)
            return found != nil
        }
        return found ?? 0
    }

    /// The leader that reaches a majority. One that was cut off and still leads could not commit anything.
    private func leaderOfMajority() throws(FlotillaError) -> Int {
        var found: Int?
        try wait("have a leader that reaches a majority") {
            found = server().map(\.member).flatMap { reachesMajority($0) ? $0 : nil }
            return found != nil
        }
        return found ?? 0
    }

    private func reachesMajority(_ member: Int) -> Bool {
        let hosts = Set(world.servers(of: 0).map(\.host))
        let reached = hosts.filter { host in
            host == member - 1
                || !world.network.isCut(member - 1, host) && !world.network.isCut(host, member - 1)
        }
        return reached.count > world.computers.count / 2
    }

    /// The member that leads and is ready for commands.
    private func server() -> (member: Int, uid: ServerUID)? {
        guard let leader = world.leader(of: 0), leader.server.core.readyToServe,
            leader.server.core.transferTarget == nil
        else { return nil }
        return (leader.host + 1, leader.server.uid)
    }

    private func uid(of member: Int) throws(FlotillaError) -> ServerUID {
        guard let server = world.servers(of: 0).first(where: { $0.host == member - 1 }) else {
            throw FlotillaError(.unreachable, "member \(member) does not run")
        }
        return server.server.uid
    }

    func transferLeadership(to member: Int) throws(FlotillaError) {
        let name = world.computers[member - 1].name
        let end = world.scheduler.now + Self.patience
        while case .error(let error) = try ask({ .transferLeadership($0, to: name, timeoutMilliseconds: 5_000) }),
            error.code != .alreadyLeader
        {
            // A member that was cut off until now has to catch up first.
            guard error.code == .notUpToDate || error.code == .transferring, world.scheduler.now < end else {
                throw error
            }
            pass(100_000_000)
        }
        try wait("follow member \(member)") { server()?.member == member }
    }

    // MARK: Asking

    /// Sends a command or query until it is answered.
    private func call(
        to member: Int? = nil, _ type: FrameType, needsMajority: Bool = true,
        _ write: (ServerUID, UInt64, inout ByteBuffer) -> Void
    ) throws(FlotillaError) -> Answer {
        let end = world.scheduler.now + Self.patience
        var last = FlotillaError(.noLeader, "the cluster has no leader")
        while world.scheduler.now < end {
            let asked: Int
            if let member { asked = member } else { asked = try needsMajority ? leaderOfMajority() : leader() }
            correlation += 1
            let number = correlation
            let uid = try uid(of: asked)
            connection(to: asked).send { buffer in buffer.writeFrame(type) { write(uid, number, &$0) } }
            keepSessions()
            _ = world.advance(for: 2_000_000_000) {
                results[number] != nil || refusals[number] != nil || connections[asked - 1] == nil
            }
            try rules.throwIfBroken()
            if let result = results.removeValue(forKey: number) {
                return Answer(bytes: result.reply, index: result.index, member: asked)
            }
            last = refusals.removeValue(forKey: number) ?? FlotillaError(.timeout, "member \(asked) does not respond")
            // Lets time pass even if nothing happens, so that the loop ends.
            pass(20_000_000)
            if world.violation != nil { throw failure("go on") }
            if !last.isCertainlyNotApplied { throw last }
        }
        throw last
    }

    /// Rejects a command or query that a real client would not send.
    private func checkSize(of request: ByteBuffer) throws(FlotillaError) {
        guard request.readableBytes > Limits.commandBytesMax else { return }
        throw FlotillaError(.tooLarge, "a command or a query has more than \(Limits.commandBytesMax) bytes")
    }

    func process(_ body: ByteBuffer) throws(FlotillaError) -> Answer {
        try checkSize(of: body)
        return try call(.commands) { uid, number, buffer in
            let start = buffer.writerIndex
            CommandBatch.begin(target: uid, into: &buffer)
            CommandBatch.append(correlation: number, into: &buffer) { $0.writeImmutableBuffer(body) }
            CommandBatch.setCount(1, from: start, in: &buffer)
        }
    }

    func query(_ query: ByteBuffer, _ consistency: QueryConsistency, _ member: Int?) throws(FlotillaError) -> Answer {
        try checkSize(of: query)
        return try call(to: member, .queries, needsMajority: consistency == .consistent) { uid, number, buffer in
            let start = buffer.writerIndex
            QueryBatch.begin(target: uid, consistency: consistency, into: &buffer)
            QueryBatch.append(correlation: number, into: &buffer) { $0.writeImmutableBuffer(query) }
            QueryBatch.setCount(1, from: start, in: &buffer)
        }
    }

    func takeSnapshot(on member: Int) throws(FlotillaError) {
        let response = try ask(member: member) { .takeSnapshot($0, timeoutMilliseconds: 10_000) }
        if case .error(let error) = response { throw error }
    }

    /// Sends another kind of request to a member, or to the leader.
    private func ask(
        member: Int? = nil, _ request: (ServerUID) -> ClientRequest
    ) throws(FlotillaError) -> ClientResponse {
        let asked = if let member { member } else { try leader() }
        correlation += 1
        let number = correlation
        let request = request(try uid(of: asked))
        connection(to: asked).send { buffer in
            buffer.writeFrame(request.frameType, correlation: number) { request.encodeBody(into: &$0) }
        }
        try wait("answer") { responses[number] != nil }
        guard let response = responses.removeValue(forKey: number) else { throw failure("answer") }
        return response
    }

    // MARK: Sessions

    func openSession() throws(FlotillaError) -> SessionID {
        let response = try ask { .openSession($0, home: nil, timeoutMilliseconds: 5_000) }
        switch response {
        case .sessionOpened(let opened):
            sessions.append(SessionID(opened.id))
            return SessionID(opened.id)
        case .error(let error): throw error
        default: throw failure("begin a session")
        }
    }

    func endSession(_ session: SessionID) throws(FlotillaError) {
        let response = try ask { .endSessions($0, [session.rawValue]) }
        if case .error(let error) = response { throw error }
        sessions.removeAll { $0 == session }
        try wait("end session \(session)") {
            world.leader(of: 0).map { !$0.server.machine.sessions.contains(session.rawValue) } ?? false
        }
        // Leaves time for what the state machine does after the end of a session.
        pass(1_000_000_000)
        try rules.throwIfBroken()
    }

    /// Tells the leader that the sessions are alive. It also learns the connection to which their messages must go.
    private func keepSessions() {
        guard !sessions.isEmpty, let leader = server() else { return }
        correlation += 1
        let request = ClientRequest.keepSessions(leader.uid, sessions.map(\.rawValue))
        connection(to: leader.member).send { buffer in
            buffer.writeFrame(request.frameType, correlation: correlation) { request.encodeBody(into: &$0) }
        }
    }

    func drainEvents(of session: SessionID) throws(FlotillaError) -> [SessionEvents.Event] {
        // Messages may still be in flight.
        pass(100_000_000)
        try rules.throwIfBroken()
        return events.removeValue(forKey: session) ?? []
    }
}
