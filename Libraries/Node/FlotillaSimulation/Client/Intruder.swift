import FlotillaKernel
import FlotillaWire
import NIOCore

/// A client that only has permission to list the fleet's nodes. The client periodically tries to write, to read, or to
/// impersonate a node other than the one named in its certificate. Each attempt uses a new connection and must be
/// rejected.
final class Intruder: ClientConnectionOwner {
    private unowned let world: World
    /// A separate random stream, so that this client's draws do not change the rest of the simulation.
    private var random: Randomness
    private var connection: ClientConnection?

    init(world: World) {
        self.world = world
        random = .of("intruder's work", seed: world.plan.seed)
    }

    static let host = SimulatedNetwork.clientsStart + 92
    /// The simulated host from which the intruder connects with a node's certificate.
    static let nodeHost = SimulatedNetwork.clientsStart + 91
    /// The value that the intruder tries to write. No other client writes this value, so if a write succeeded, other
    /// clients' reads would fail the linearizability check.
    private static let mark: UInt64 = 1 << 60

    /// Starts making unauthorized requests, and continues for as long as the workload runs.
    func start() {
        guard world.plan.options.hasAccessFile else { return }
        world.scheduler.after(random.time(300_000_000...1_500_000_000)) { [self] in
            guard world.isRunning, world.wantsWork else { return }
            connection?.close()
            if random.chance(perMille: 400) { greet() } else { ask() }
            start()
        }
    }

    /// Sends a hello frame that impersonates a node of the fleet with a new data directory.
    private func greet() {
        let target = random.number(0...(world.computers.count - 1))
        let other = world.computers[(target + 1) % world.computers.count]
        let node = Hello.Node(
            id: NodeID(high: random.bits(), low: random.bits() | 1), name: other.name, incarnation: Incarnation(1),
            address: other.address)
        connection = ClientConnection(
            from: Self.nodeHost, to: target, owner: self, world: world,
            saying: .peer(node, .log, Hello.Start(number: random.bits())))
    }

    private func ask() {
        let cluster = random.number(0...(world.plan.options.clusters.count - 1))
        let machine = world.plan.options.clusters[cluster].machine
        let servers = world.servers(of: cluster)
        guard !servers.isEmpty else { return }
        let (node, server) = random.pick(servers)
        let writes = random.chance(perMille: 600)
        let connection = ClientConnection(from: Self.host, to: node, owner: self, world: world)
        self.connection = connection
        connection.send { buffer in
            buffer.writeFrame(writes ? .commands : .queries) { buffer in
                if writes { write(to: server.uid, machine, &buffer) } else { read(from: server.uid, machine, &buffer) }
            }
        }
    }

    private var key: Int { world.plan.options.keys - 1 }

    private func write(to server: ServerUID, _ machine: String, _ buffer: inout ByteBuffer) {
        let work: ClientWork =
            switch machine {
            case "counter": .add(amount: Int64(Self.mark), mark: Self.mark)
            case "list": .append(key: key, element: Self.mark)
            default: .put(key: key, value: Self.mark, ifIndex: nil)
            }
        let start = buffer.writerIndex
        CommandBatch.begin(target: server, into: &buffer)
        CommandBatch.append(correlation: 1, into: &buffer) { buffer in
            CommandPrefix(session: nil).encode(into: &buffer)
            work.encode(into: &buffer)
        }
        CommandBatch.setCount(1, from: start, in: &buffer)
    }

    private func read(from server: ServerUID, _ machine: String, _ buffer: inout ByteBuffer) {
        let start = buffer.writerIndex
        QueryBatch.begin(target: server, consistency: .local, into: &buffer)
        QueryBatch.append(correlation: 1, into: &buffer) {
            WorkDrawer.lastWord(of: machine, key: key).encode(into: &$0)
        }
        QueryBatch.setCount(1, from: start, in: &buffer)
    }

    func received(_ type: FrameType, correlation: UInt64, body: ByteBuffer, on connection: ClientConnection) {
        do throws(WireError) {
            switch type {
            // An error frame before the welcome frame means that the node rejected the hello, as expected.
            case .error where !connection.isReady: break
            case .rejections:
                var reader = WireReader(body)
                let error = try Rejections(from: &reader).error
                // Accept `unknownServer` too, because the member may have been deleted since the request was sent.
                guard error.code != .forbidden, error.code != .unknownServer else { break }
                world.fail(.kernel, "n\(connection.node + 1) does not forbid what an intruder asks, but says: \(error)")
            default: world.fail(.kernel, "n\(connection.node + 1) lets an intruder in, and sends it \(type)")
            }
        } catch {
            world.fail(.client, "an intruder can't read what it is sent: \(error)")
        }
    }

    func ended(_ connection: ClientConnection) {}
}
