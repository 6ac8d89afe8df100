import FlotillaConsensus
import FlotillaKernel
import FlotillaMachine
import FlotillaSimulation
import FlotillaWire
import NIOCore

/// The client of a test cluster. The client sends one request at a time, and runs the simulation until the response
/// arrives.
final class TestCaller: ClientConnectionOwner {
    /// An encoded reply or query result, with its log index and the member that sent it.
    struct Answer {
        var bytes: ByteBuffer
        var index: LogIndex
        var member: Int
    }

    static let machineName = "machine"
    // `try!` cannot fail, because the literal is a valid cluster name.
    static let clusterName = try! ClusterName("test")
    /// The timeout of a call, in nanoseconds of virtual time.
    private static let timeout: UInt64 = 20_000_000_000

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

    /// Returns the error for a failed wait. `what` completes the sentence "the cluster does not …". If the simulation
    /// has found an invariant violation, returns that violation instead.
    func failure(_ what: String) -> FlotillaError {
        if let violation = world.violation { return FlotillaError(.internalError, violation.description) }
        return FlotillaError(.noLeader, "the cluster does not \(what): \(world.stateOfClusters)")
    }

    func advance(_ nanoseconds: UInt64) throws(FlotillaError) {
        // Send keep-alives while time passes, so that a session expires only if its leader is unreachable.
        let end = world.scheduler.now + nanoseconds
        while world.scheduler.now < end, world.violation == nil {
            keepSessions()
            pass(min(2_000_000_000, end - world.scheduler.now))
        }
        if world.violation != nil { throw failure("go on") }
        try rules.throwIfBroken()
    }

    /// Advances virtual time by `nanoseconds`, even if no events are scheduled.
    private func pass(_ nanoseconds: UInt64) {
        let end = world.scheduler.now + nanoseconds
        _ = world.advance(for: nanoseconds) { false }
        world.scheduler.skip(to: end)
    }

    func wait(_ what: String, until holds: () -> Bool) throws(FlotillaError) {
        // Wait in ten steps, and send keep-alives between the steps so that the sessions do not expire.
        for _ in 0..<10 where world.violation == nil {
            let isDone = world.advance(for: Self.timeout / 10, until: holds)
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

    /// Waits for a leader that can reach a majority, and returns its member number. A partitioned leader that has not
    /// stepped down yet could not commit anything.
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

    /// Returns the leader if it is ready to accept commands and is not transferring leadership.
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
        let end = world.scheduler.now + Self.timeout
        while case .error(let error) = try ask({ .transferLeadership($0, to: name, timeoutMilliseconds: 5_000) }),
            error.code != .alreadyLeader
        {
            // Retry while the target member catches up, for example after a partition, or while another transfer is in
            // progress.
            guard error.code == .notUpToDate || error.code == .transferring, world.scheduler.now < end else {
                throw error
            }
            pass(100_000_000)
        }
        try wait("follow member \(member)") { server()?.member == member }
    }

    // MARK: Requests

    /// Sends a command or a query, and returns the response. Retries until the timeout while the request has certainly
    /// not been applied.
    private func call(
        to member: Int? = nil, _ type: FrameType, needsMajority: Bool = true,
        _ write: (ServerUID, UInt64, inout ByteBuffer) -> Void
    ) throws(FlotillaError) -> Answer {
        let end = world.scheduler.now + Self.timeout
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
            // Advance virtual time on every attempt, so that the loop reaches its timeout even if no events are
            // scheduled.
            pass(20_000_000)
            if world.violation != nil { throw failure("go on") }
            if !last.isCertainlyNotApplied { throw last }
        }
        throw last
    }

    /// Throws `tooLarge` if a command or query exceeds the size limit, as a real client would.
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

    /// Sends a request other than a command or a query to `member`, or to the leader if `member` is `nil`, and waits
    /// for the response.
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
        // Run for another second, so that the state machine can react to the closed session.
        pass(1_000_000_000)
        try rules.throwIfBroken()
    }

    /// Sends a keep-alive for all open sessions to the leader. The request also tells the leader which connection
    /// receives the sessions' messages.
    private func keepSessions() {
        guard !sessions.isEmpty, let leader = server() else { return }
        correlation += 1
        let request = ClientRequest.keepSessions(leader.uid, sessions.map(\.rawValue))
        connection(to: leader.member).send { buffer in
            buffer.writeFrame(request.frameType, correlation: correlation) { request.encodeBody(into: &$0) }
        }
    }

    func drainEvents(of session: SessionID) throws(FlotillaError) -> [SessionEvents.Event] {
        // Run the simulation briefly, so that messages that are still in flight arrive.
        pass(100_000_000)
        try rules.throwIfBroken()
        return events.removeValue(forKey: session) ?? []
    }
}
