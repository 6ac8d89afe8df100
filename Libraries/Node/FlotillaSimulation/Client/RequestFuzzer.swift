import FlotillaConsensus
import FlotillaKernel
import FlotillaLog
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Sends random requests, other than commands and queries, to all nodes during the fault phase. Each response must be
/// decodable and consistent with the checker's record.
final class RequestFuzzer: ClientConnectionOwner {
    private unowned let world: World
    /// A separate random stream, so that this client's draws do not change the rest of the simulation.
    private var random: Randomness
    private var connections: [Int: ClientConnection] = [:]
    private var last: UInt64 = 0
    private var open: [UInt64: Inquiry] = [:]
    /// The sessions that the fuzzer has opened, by the member that received the request.
    private var sessions: [ServerUID: [UInt64]] = [:]

    init(world: World) {
        self.world = world
        random = .of("inquirer's work", seed: world.plan.seed)
    }

    static let host = SimulatedNetwork.clientsStart + 95

    /// Starts sending requests, and continues until the fault phase ends.
    func start() {
        guard world.plan.options.hasRequestFuzzer else { return }
        askAgain(every: random.pick([10_000_000, 60_000_000, 300_000_000]))
    }

    private func askAgain(every pause: UInt64) {
        world.scheduler.after(random.time(0...2 * pause)) { [self] in
            guard world.isRunning, world.wantsWork, world.progress < 1_000 else { return }
            ask()
            askAgain(every: pause)
        }
    }

    private func ask() {
        let servers = world.servers(of: random.number(0...(world.plan.options.clusters.count - 1)))
        guard !servers.isEmpty else { return }
        let (node, server) = random.pick(servers)
        last += 1
        let number = last
        let request = random.chance(perMille: 400) ? drawInspection(at: server) : drawAction(with: server)
        open[number] = Inquiry(
            request: request, cluster: server.creation.clusterID, server: server.uid,
            acknowledged: world.checker.lastAcknowledged(of: server.creation.clusterID), term: server.core.term)
        let connection = connections[node] ?? ClientConnection(from: Self.host, to: node, owner: self, world: world)
        connections[node] = connection
        connection.send { buffer in
            buffer.writeFrame(request.frameType, correlation: number) { request.encodeBody(into: &$0) }
        }
    }

    // MARK: Requests

    private var timeout: UInt32 { UInt32(random.number(0...2_000)) }

    /// Returns a random index and term for the member's cluster. The entry may be committed already, may be committed
    /// later, or may never exist.
    private func drawEntry(of server: HostedServer) -> AppliedEntry {
        let last = world.checker.lastCommitted(of: server.creation.clusterID).rawValue
        let index = LogIndex(random.time(1...last + 3))
        let term = world.checker.committed(at: index, of: server.creation.clusterID)?.term ?? server.core.term
        return AppliedEntry(index: index, term: random.pick([term, term, term.next, .zero]))
    }

    /// Returns a random read-only request.
    private func drawInspection(at server: HostedServer) -> ClientRequest {
        let (uid, name) = (server.uid, server.creation.clusterName)
        let entry = drawEntry(of: server)
        return switch random.number(0...8) {
        case 0: .locate(cluster: name, waits: random.chance(perMille: 500), timeoutMilliseconds: timeout)
        case 1: .listClusters(after: random.pick([name, nil]))
        case 2: .members(uid)
        case 3: .overview(after: random.pick([server.creation.id, nil]), limit: UInt32(random.number(0...3)))
        case 4: .awaitApplied(uid, entry, timeoutMilliseconds: timeout)
        case 5: .readEntry(uid, entry.index, timeoutMilliseconds: timeout)
        case 6: .archive(.watch(after: UInt64(random.number(0...2)), timeoutMilliseconds: timeout))
        case 7: .archive(.readLog(uid, from: entry.index, timeoutMilliseconds: timeout))
        default: .archive(.readSnapshot(uid, drawSnapshot(of: server), drawPosition(below: entry.index)))
        }
    }

    private func drawSnapshot(of server: HostedServer) -> SnapshotName? {
        guard let floor = server.log.floor, random.chance(perMille: 800) else { return nil }
        return SnapshotName(index: floor.index, term: floor.term)
    }

    private func drawPosition(below index: LogIndex) -> SnapshotPosition {
        random.chance(perMille: 500)
            ? .file(offset: random.pick([0, 0, 100, 1 << 20])) : .entries(after: random.pick([.zero, index]))
    }

    /// Returns a random request with side effects, such as a leadership transfer or a snapshot.
    private func drawAction(with server: HostedServer) -> ClientRequest {
        let uid = server.uid
        let other = world.computers[random.number(0...(world.computers.count - 1))]
        let number = ByteBuffer(integer: UInt64(random.number(0...1_000)), endianness: .little)
        return switch random.number(0...13) {
        case 0: .transferLeadership(uid, to: other.name, timeoutMilliseconds: timeout)
        case 1: .triggerElection(uid)
        case 2: .takeSnapshot(uid, timeoutMilliseconds: timeout)
        case 3, 4: .openSession(uid, home: random.pick([other.name, nil]), timeoutMilliseconds: timeout)
        case 5: .keepSessions(uid, sessions[uid] ?? [1])
        case 6: .endSessions(uid, sessions.removeValue(forKey: uid) ?? [1])
        case 7: .meetNode(other.name, other.address, timeoutMilliseconds: timeout)
        case 8:
            .controlServer(
                server.creation.clusterName, random.pick([.start, .restart, .retryApply]), timeoutMilliseconds: timeout
            )
        case 9: .auxCommand(uid, number, .tell)
        case 10: .auxCommand(uid, number, .ask)
        default: .auxCommand(uid, number, .askConsistently)
        }
    }

    // MARK: Answers

    func received(_ type: FrameType, correlation: UInt64, body: ByteBuffer, on connection: ClientConnection) {
        guard let inquiry = open.removeValue(forKey: correlation) else { return }
        do throws(WireError) {
            guard let response = try ClientResponse.decode(type, body: body) else {
                throw WireError(.malformed, "a frame of type \(type)")
            }
            world.report.count(response)
            if case .sessionOpened(let opened) = response {
                sessions[inquiry.server, default: []].append(opened.id)
            }
            if let reason = world.checker.contradiction(of: response, to: inquiry) {
                world.fail(.client, "n\(connection.node + 1) answers \(inquiry.request) wrongly: \(reason)")
            }
        } catch {
            world.fail(.client, "what n\(connection.node + 1) answers to \(inquiry.request) can't be read: \(error)")
        }
    }

    func ended(_ connection: ClientConnection) {
        if connections[connection.node] === connection { connections[connection.node] = nil }
    }
}
