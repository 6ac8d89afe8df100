import FlotillaConsensus
import FlotillaKernel
import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import NIOCore

/// A simulated worker that receives messages from a queue, and either settles them or returns them to the queue.
///
/// The worker sends a keep-alive to all members at least every 100 ms, so its session must never expire.
final class QueueConsumer {
    /// A command in the consumer's session, which is resent until a reply arrives.
    private struct OpenCommand {
        var command: Queue.Command
        var copies: [UInt64] = []
    }

    private unowned let world: World
    private let cluster: ClusterID
    private let truth: QueueTruth
    private let scenarioClient: ScenarioClient
    private var random: Randomness
    private var session: UInt64?
    private var serial: UInt64 = 0
    private var opening: UInt64?
    private var keepAlives: [UInt64] = []
    private var open: OpenCommand?
    /// The time at which the consumer last requested a session or sent a command.
    private var sentAt: UInt64 = 0
    private var held: [UInt64] = []
    private var isOver = false

    private static let timeout: UInt64 = 1_000_000_000

    init(_ cluster: ClusterID, _ truth: QueueTruth, seed: UInt64, world: World) {
        self.cluster = cluster
        self.truth = truth
        self.world = world
        scenarioClient = ScenarioClient(world: world)
        random = Randomness(seed: seed)
    }

    /// Starts consuming messages.
    func start() {
        world.scheduler.after(random.time(20_000_000...100_000_000)) { [self] in
            guard !isOver, world.isRunning else { return }
            do throws(Violation) { try act() } catch { world.fail(error) }
            start()
        }
    }

    /// Stops the consumer immediately, without settling or returning the messages that it holds.
    ///
    /// - Returns: The ID of the consumer's session, which has not expired yet.
    func giveUp() -> UInt64? {
        isOver = true
        scenarioClient.close()
        return session
    }

    private func act() throws(Violation) {
        guard let session else { return openSession() }
        try keepAlive(session)
        try receiveDeliveries(of: session)
        try receiveReply()
        guard let (host, server) = world.leader(of: cluster) else { return }
        let isLate = sentAt + Self.timeout <= world.scheduler.now
        if open == nil, let command = nextCommand(isIdle: isLate, at: server.machineVersion) {
            if case .settle(let ids) = command { truth.willDelete(ids) }
            serial += 1
            open = OpenCommand(command: command)
        }
        guard let command = open?.command, isLate || open?.copies.allSatisfy(scenarioClient.isOver) == true else {
            return
        }
        sentAt = world.scheduler.now
        let place = CommandPrefix.Session(id: session, serial: serial, lowestOpenSerial: serial)
        let number = scenarioClient.submit(command, to: server.uid, on: host, CommandPrefix(session: place))
        open?.copies.append(number)
    }

    private func nextCommand(isIdle: Bool, at version: MachineVersion) -> Queue.Command? {
        guard serial > 0 else { return .subscribe(prefetch: UInt32(random.number(2...4))) }
        // Deliveries are lost when a connection breaks, so an idle consumer asks for them again.
        guard !held.isEmpty else { return isIdle ? .resume : nil }
        let id = held.removeFirst()
        guard random.chance(perMille: 100) else { return .settle([id]) }
        switch serial % 3 {
        case 0: return .giveBack([id])
        case 1 where version >= 3: return .retryLater([id], milliseconds: UInt64(random.number(0...2_000)))
        default: return .retry([id])
        }
    }

    // MARK: The session

    private func openSession() {
        if case .sessionOpened(let opened)? = opening.flatMap(scenarioClient.response) {
            session = opened.id
        } else if sentAt + Self.timeout <= world.scheduler.now, let (host, server) = world.leader(of: cluster) {
            sentAt = world.scheduler.now
            opening = scenarioClient.ask(.openSession(server.uid, home: nil, timeoutMilliseconds: 1_000), of: host)
        }
    }

    private func keepAlive(_ session: UInt64) throws(Violation) {
        for number in keepAlives {
            guard case .error(let error)? = scenarioClient.response(number), error.code == .sessionExpired else {
                continue
            }
            throw Violation(.client, "session \(session) has expired though its client spoke all the time")
        }
        keepAlives.removeAll { scenarioClient.response($0) != nil || scenarioClient.isOver($0) }
        keepAlives += world.servers(of: cluster).map { scenarioClient.ask(.keepSessions($1.uid, [session]), of: $0) }
    }

    // MARK: Receiving

    private func receiveDeliveries(of session: UInt64) throws(Violation) {
        for message in scenarioClient.drainMessages() {
            for delivery in try read(Queue.Deliveries.self, from: message).list {
                try truth.got(delivery, by: session)
                if !held.contains(delivery.id) { held.append(delivery.id) }
            }
        }
    }

    private func receiveReply() throws(Violation) {
        guard let open, let reply = open.copies.compactMap(scenarioClient.answer).first else { return }
        self.open = nil
        guard case .settle(let ids) = open.command,
            try read(Queue.Reply.self, from: reply) == .done(count: 1)
        else {
            return
        }
        for id in ids { try truth.settle(id) }
    }

    private func read<Value: WireCodable>(_ type: Value.Type, from bytes: ByteBuffer) throws(Violation) -> Value {
        do throws(WireError) { return try Value(wholePiece: bytes) } catch {
            throw Violation(.client, "a consumer can't read what it is sent: \(error)")
        }
    }
}
