import FlotillaConsensus
import FlotillaKernel
import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import NIOCore

/// A client that acquires a cluster's locks, one at a time, and records the range of log indexes for which each reply
/// proves that it held a lock.
///
/// The client polls for the state of its lock request, so it needs no messages from the state machine. It replaces an
/// unanswered command with a new command instead of resending it. It also checks that its session does not expire while
/// the session lease is still valid from the client's point of view.
final class LockClient: ClientConnectionOwner {
    /// The state of the client's lock request, according to the last reply.
    private enum Claim {
        case none
        /// The session is waiting for the lock, or the outcome is unknown.
        case open
        case held(token: LogIndex)
    }

    private struct Sent {
        var number: UInt64
        var time: UInt64
        /// If this command releases a held lock, the fencing token with which the lock was held.
        var token: LogIndex?
    }

    private unowned let world: World
    private let cluster: ClusterID
    private let holds: LockHolds
    private var random: Randomness
    private var connections: [Int: ClientConnection] = [:]
    private var lastNumber: UInt64 = 0
    private var session: UInt64?
    /// The lease of the session, in nanoseconds.
    private var lease: UInt64 = 0
    /// The time until which a real client would assume that its session, and therefore its lock, is still valid.
    private var certainUntil: UInt64 = 0
    private var serial: UInt64 = 0
    /// The outstanding request to open a session. `keepAlive` and `command` hold the last keep-alive and the
    /// outstanding command.
    private var opening: Sent?
    private var keepAlive: Sent?
    private var command: Sent?
    private var lock = ""
    /// The ticket number that identifies the current lock request, or 0 if the cluster's state machine version did not
    /// support tickets when the request began.
    private var ticket: UInt64 = 0
    private var claim = Claim.none
    /// Whether the client occasionally pauses, or withdraws a request for a lock that it is waiting for.
    private var isRestless = true
    /// The time at which the client's current pause ends. Until then, the client sends no commands or keep-alives.
    private var sleepEnd: UInt64 = 0
    private var isOver = false
    /// The number of times that the client has been granted a lock.
    private(set) var grants = 0

    static let host = SimulatedNetwork.clientsStart + 93
    private static let locks = ["a", "b"]
    private static let timeout: UInt64 = 1_000_000_000
    /// The longest pause, in nanoseconds. The client pauses only if twice its session lease fits in this limit, because
    /// a longer lease would not expire before the test scenario ends.
    private static let longestSleep: UInt64 = 6_000_000_000

    init(_ cluster: ClusterID, _ holds: LockHolds, seed: UInt64, world: World) {
        self.cluster = cluster
        self.holds = holds
        self.world = world
        random = Randomness(seed: seed)
    }

    /// Starts acquiring and releasing locks at random intervals.
    func start() {
        world.scheduler.after(random.time(2_000_000...60_000_000)) { [self] in
            guard !isOver, world.isRunning else { return }
            checkLease()
            act()
            start()
        }
    }

    /// Stops the client from pausing and from withdrawing its lock requests.
    func calmDown() {
        isRestless = false
        sleepEnd = 0
    }

    /// Stops the client and closes its connections. The session is left to expire.
    func close() {
        isOver = true
        for node in connections.keys.sorted() { connections[node]?.close() }
        connections = [:]
    }

    private func checkLease() {
        guard let session, world.scheduler.now < certainUntil else { return }
        for (node, server) in world.servers(of: cluster)
        where server.hasMachine && server.failure == nil && server.applied.rawValue >= session
            && !server.machine.sessions.contains(session)
        {
            let early = (certainUntil - world.scheduler.now) / 1_000_000
            return world.fail(.lease, "session \(session) has ended on node \(node + 1), \(early) ms too early")
        }
    }

    // MARK: Sending

    private func act() {
        let now = world.scheduler.now
        // Several members may be in the leader role, because a deposed leader may not have learnt of the new term yet.
        let leaders = world.servers(of: cluster).filter { $0.server.core.role == .leader }
        guard sleepEnd <= now, !leaders.isEmpty else { return }
        let (node, server) = random.pick(leaders)
        guard let session else {
            guard isLate(opening) else { return }
            let request: ClientRequest =
                if let chosen: UInt32 = random.pick([nil, 1_000, 2_500]) {
                    .openSessionWithLease(server.uid, home: nil, timeoutMilliseconds: 1_000, leaseMilliseconds: chosen)
                } else {
                    .openSession(server.uid, home: nil, timeoutMilliseconds: 1_000)
                }
            opening = ask(request, of: node)
            return
        }
        if keepAlive.map({ $0.time + lease / 4 <= now }) ?? true {
            keepAlive = ask(.keepSessions(server.uid, [session]), of: node)
        }
        guard isLate(command) else { return }
        if isRestless, 2 * lease <= Self.longestSleep, random.chance(perMille: 20) {
            sleepEnd = now + random.time(0...2 * lease)
            return
        }
        if case .none = claim {
            lock = random.pick(Self.locks)
            ticket = server.machineVersion > 0 ? lastNumber : 0
        }
        command = send(releasing: wantsToRelease(), in: session, to: server.uid, on: node)
    }

    /// Whether no request is outstanding, or the outstanding one has timed out.
    private func isLate(_ sent: Sent?) -> Bool {
        sent.map { $0.time + Self.timeout <= world.scheduler.now } ?? true
    }

    private func wantsToRelease() -> Bool {
        switch claim {
        case .none: false
        case .open: isRestless && random.chance(perMille: 100)
        case .held: random.chance(perMille: 600)
        }
    }

    private func send(releasing: Bool, in session: UInt64, to server: ServerUID, on node: Int) -> Sent {
        let wanted: Locks.Command =
            switch (releasing, ticket) {
            case (false, 0): .acquire(lock)
            case (true, 0): .release(lock)
            case (false, _): .claim(lock, ticket: ticket, name: "client")
            case (true, _): .withdraw(lock, ticket: ticket)
            }
        lastNumber += 1
        serial += 1
        var sent = Sent(number: lastNumber, time: world.scheduler.now)
        switch (releasing, claim) {
        case (false, .held): break
        // Treat the lock's state as unknown until the reply to the release arrives.
        case (true, .held(let token)):
            sent.token = token
            claim = .open
        default: claim = .open
        }
        // Set `lowestOpenSerial` to this command's serial number. The client has abandoned all earlier commands, so
        // none of them may be applied after this command.
        let place = CommandPrefix.Session(id: session, serial: serial, lowestOpenSerial: serial)
        connection(to: node).send { buffer in
            buffer.writeFrame(.commands) { buffer in
                let start = buffer.writerIndex
                CommandBatch.begin(target: server, into: &buffer)
                CommandBatch.append(correlation: sent.number, into: &buffer) {
                    CommandPrefix(session: place).encode(into: &$0)
                    wanted.encode(into: &$0)
                }
                CommandBatch.setCount(1, from: start, in: &buffer)
            }
        }
        return sent
    }

    private func ask(_ request: ClientRequest, of node: Int) -> Sent {
        lastNumber += 1
        let sent = Sent(number: lastNumber, time: world.scheduler.now)
        connection(to: node).send { buffer in
            buffer.writeFrame(request.frameType, correlation: sent.number) { request.encodeBody(into: &$0) }
        }
        return sent
    }

    private func connection(to node: Int) -> ClientConnection {
        if let connection = connections[node] { return connection }
        let connection = ClientConnection(from: Self.host, to: node, owner: self, world: world)
        connections[node] = connection
        return connection
    }

    // MARK: Receiving

    func received(_ type: FrameType, correlation: UInt64, body: ByteBuffer, on connection: ClientConnection) {
        do {
            switch type {
            case .results:
                var results: [(number: UInt64, index: LogIndex, bytes: ByteBuffer)] = []
                _ = try ResultBatch.decode(body) { results.append(($0, $1, $2)) }
                for result in results { try answered(result.number, at: result.index, result.bytes) }
            case .rejections:
                var reader = WireReader(body)
                let rejections = try Rejections(from: &reader)
                guard let number = command?.number, rejections.correlations.contains(number) else { return }
                command = nil
                if rejections.error.code == .sessionExpired { loseSession() }
            case .sessionEvents: break
            default:
                if let response = try ClientResponse.decode(type, body: body) { heard(response, correlation) }
            }
        } catch let violation as Violation {
            world.fail(violation)
        } catch {
            world.fail(.client, "a client of locks can't read what it is sent: \(error)")
        }
    }

    private func answered(_ number: UInt64, at index: LogIndex, _ bytes: ByteBuffer) throws {
        guard let command, command.number == number, let session else { return }
        self.command = nil
        var reader = WireReader(bytes)
        switch try Locks.Reply(from: &reader) {
        case .granted(let token):
            try holds.note(lock, heldBy: session, from: token, through: index)
            if case .held(token) = claim { return }
            claim = .held(token: token)
            grants += 1
        case .waiting: claim = .open
        case .released:
            claim = .none
            guard let token = command.token, token < index else { return }
            // Record that the session held the lock until just before the log index of the release command, because the
            // next waiting session already holds the lock at that index.
            try holds.note(lock, heldBy: session, from: token, through: LogIndex(index.rawValue - 1))
        case .notHeld: claim = .none
        case .full, .noSession: world.fail(.client, "session \(session) can't have lock \(lock)")
        }
    }

    private func heard(_ response: ClientResponse, _ number: UInt64) {
        if let sent = opening, number == sent.number {
            opening = nil
            guard case .sessionOpened(let opened) = response else { return }
            session = opened.id
            lease = UInt64(opened.leaseMilliseconds) * 1_000_000
            certainUntil = sent.time + lease / 5 * 4
            serial = 0
            keepAlive = nil
        } else if let sent = keepAlive, number == sent.number {
            if response == .done { certainUntil = sent.time + lease / 5 * 4 }
            if case .error(let error) = response, error.code == .sessionExpired { loseSession() }
        }
    }

    private func loseSession() {
        session = nil
        command = nil
        keepAlive = nil
        claim = .none
    }

    func ended(_ connection: ClientConnection) {
        if connections[connection.node] === connection { connections[connection.node] = nil }
    }
}
