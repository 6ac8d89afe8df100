import FlotillaKernel
import FlotillaMachine
import FlotillaMachines
import FlotillaStorage
import FlotillaWire
import NIOCore

/// A client that uses the protocol differently from the SDK. The client sends no-op commands in every reply mode,
/// queries that wait for a given log entry, and occasional invalid frames that nodes must reject. Each frame uses a new
/// connection.
final class ForeignClient: ClientConnectionOwner {
    /// The request that was sent on a connection, with the facts needed to check the response.
    private struct SentRequest {
        var cluster: ClusterID
        /// The entry that must be applied before the query is answered.
        var after: AppliedEntry?
        /// Whether the command's reply mode is `.leader`, in which a response means that the command has been applied.
        var isForReply = false
        /// Whether the request is invalid, so that the node must reject it.
        var isBroken = false
    }

    private unowned let world: World
    /// A separate random stream, so that this client's draws do not change the rest of the simulation.
    private var random: Randomness
    private var connections: [Int: ClientConnection] = [:]
    private var requests: [Int: SentRequest] = [:]
    private var last = 0

    init(world: World) {
        self.world = world
        random = .of("stranger's work", seed: world.plan.seed)
    }

    static let host = SimulatedNetwork.clientsStart + 94
    /// How long the client waits for a response, in nanoseconds.
    private static let timeout: UInt64 = 6_000_000_000

    /// Starts sending requests, and continues until the fault phase ends.
    func start() {
        guard world.plan.options.hasRequestFuzzer else { return }
        world.scheduler.after(random.time(0...200_000_000)) { [self] in
            guard world.isRunning, world.wantsWork, world.progress < 1_000 else { return }
            visit()
            start()
        }
    }

    private func visit() {
        let cluster = random.number(0...(world.plan.options.clusters.count - 1))
        let servers = world.servers(of: cluster)
        guard !servers.isEmpty else { return }
        let (node, server) = random.chance(perMille: 700) ? world.leader(of: cluster) ?? servers[0] : servers[0]
        last += 1
        let number = last
        let connection = ClientConnection(from: Self.host, to: node, owner: self, world: world, number: number)
        connections[number] = connection
        requests[number] = SentRequest(cluster: server.creation.clusterID)
        connection.send { buffer in
            switch random.number(0...9) {
            case 0: sendOddFrame(&buffer)
            case 1...3: ask(server, number, &buffer)
            default: command(server, world.plan.options.clusters[cluster].machine, number, &buffer)
            }
        }
        world.scheduler.after(Self.timeout) { [self] in
            connections[number]?.close()
            forget(number)
        }
    }

    private func forget(_ number: Int) {
        connections[number] = nil
        requests[number] = nil
    }

    /// Sends a frame of an unknown type, or of a type that no client may send.
    private func sendOddFrame(_ buffer: inout ByteBuffer) {
        let start = buffer.writerIndex
        buffer.writeFrame(.locate, correlation: 1) { $0.writeText("nothing") }
        buffer.setInteger(
            random.pick([FrameType.appendEntries.rawValue, FrameType.welcome.rawValue, 250]), at: start + 4)
    }

    /// Sends a local or leader query that may be answered only after a random entry is applied.
    private func ask(_ server: HostedServer, _ number: Int, _ buffer: inout ByteBuffer) {
        let last = world.checker.lastCommitted(of: server.creation.clusterID)
        let entry = AppliedEntry(index: LogIndex(random.time(0...last.rawValue + 2)))
        requests[number]?.after = entry
        buffer.writeFrame(.queries) { buffer in
            let start = buffer.writerIndex
            QueryBatch.begin(target: server.uid, consistency: random.pick([.local, .leader]), into: &buffer)
            QueryBatch.append(correlation: 1, after: entry, into: &buffer) { _ in }
            QueryBatch.setCount(1, from: start, in: &buffer)
        }
    }

    private func command(_ server: HostedServer, _ machine: String, _ number: Int, _ buffer: inout ByteBuffer) {
        let mode = random.pick([ReplyMode.none, .leader, .afterAppend, .afterAppend, .member])
        let isLong = random.chance(perMille: 100)
        let harm = random.pick(
            [nil, nil, nil, nil, CommandBatch.headByteCount, CommandBatch.headByteCount + 4] as [Int?])
        requests[number]?.isForReply = mode == .leader
        requests[number]?.isBroken = mode == .member || isLong || harm != nil
        buffer.writeFrame(.commands) { buffer in
            let start = buffer.writerIndex
            CommandBatch.begin(target: server.uid, into: &buffer)
            CommandBatch.append(correlation: 1, into: &buffer) { buffer in
                CommandPrefix(replyMode: mode).encode(into: &buffer)
                Self.encodeNothing(for: machine, into: &buffer)
                if isLong {
                    buffer.writeRepeatingByte(0, count: 2 * world.plan.options.kernelConfiguration.commandBytes)
                }
            }
            CommandBatch.setCount(1, from: start, in: &buffer)
            // Corrupts the command's length or checksum.
            if let harm { buffer.setInteger(UInt32.max, at: start + harm) }
        }
    }

    /// Encodes a command that leaves the state unchanged.
    private static func encodeNothing(for machine: String, into buffer: inout ByteBuffer) {
        switch machine {
        case "counter": Counter.Command(amount: 0, annotation: ByteBuffer()).encode(into: &buffer)
        case "list": AppendList.Command(key: AppendList.Command.echo, element: .max).encode(into: &buffer)
        default: KeyValue.Command.delete(KeyValue.Key("nothing")).encode(into: &buffer)
        }
    }

    // MARK: Answers

    func received(_ type: FrameType, correlation: UInt64, body: ByteBuffer, on connection: ClientConnection) {
        guard type == .results || type == .answers, let request = requests[connection.number] else { return }
        connection.close()
        forget(connection.number)
        do throws(WireError) {
            var indexes: [LogIndex] = []
            _ = try ResultBatch.decode(body) { _, index, _ in indexes.append(index) }
            world.report.inquiries += 1
            for index in indexes {
                if request.isBroken {
                    world.fail(.client, "n\(connection.node + 1) has taken a broken command at \(index)")
                } else if let after = request.after, index < after.index {
                    world.fail(
                        .client, "n\(connection.node + 1) answers with the state at \(index), not at \(after.index)")
                } else if request.isForReply, world.checker.committed(at: index, of: request.cluster) == nil {
                    world.fail(.client, "n\(connection.node + 1) says that a command stands at \(index), where none is")
                }
            }
        } catch {
            world.fail(.client, "a foreign client can't read what it is sent: \(error)")
        }
    }

    func ended(_ connection: ClientConnection) { forget(connection.number) }
}
