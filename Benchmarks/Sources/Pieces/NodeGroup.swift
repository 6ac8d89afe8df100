import FlotillaConsensus
import FlotillaKernel
import FlotillaMachines
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Runs the kernels (the synchronous cores) of several nodes on one thread. Connections are in memory, and writes to
/// the write-ahead log become durable immediately.
final class NodeGroup {
    private final class Node {
        let kernel: Kernel
        let address: NodeAddress
        var status = WALStatus()
        var wires: [(link: LinkID, to: End)] = []

        init(_ kernel: Kernel, _ address: NodeAddress) {
            self.kernel = kernel
            self.address = address
        }
    }

    private enum End {
        case node(Node, LinkID)
        case client
    }

    private var nodes: [Node] = []
    private var now = Instant(nanoseconds: 1_000_000_000)
    private var clientLink: LinkID?
    /// The simulated client, which is connected to the first node.
    let client = ResultCounter()

    init(_ count: Int) throws {
        let names = try (1...count).map { number in
            (name: try NodeName("n\(number)"), address: NodeAddress(host: "host", port: UInt16(number)))
        }
        for (number, (name, address)) in names.enumerated() {
            let id = NodeID(high: 7, low: UInt64(number + 1))
            // Start at the highest format level. This harness runs no disk jobs, so starting a cluster would otherwise
            // wait indefinitely for the format level to be written to disk.
            var recovered = RecoveredNode(nodeID: id)
            recovered.formatLevel = .highest
            let kernel = Kernel(
                identity: Hello.Node(id: id, name: name, incarnation: Incarnation(1), address: address),
                configuration: KernelConfiguration(), registry: .shipped, seeds: names,
                recovered: recovered, seed: id.low, now: now, wallClock: now.nanoseconds)
            // Give all nodes the same executable checksum, so that members compare their replies to detect divergence,
            // as they do in production.
            kernel.engine.programIsKnown(1)
            nodes.append(Node(kernel, address))
        }
        run(milliseconds: 100)
        let link = nodes[0].kernel.engine.accepted()
        clientLink = link.id
        nodes[0].wires.append((link.id, .client))
        send(.hello) { Hello(role: .client(1)).encode(into: &$0) }
    }

    /// Starts a cluster with a member on every node, and returns the ID of the leader, which is on the first node.
    ///
    /// - Parameter number: A number that is unique for each cluster.
    func startCluster(_ number: Int = 1, machine: String) throws -> ServerUID {
        let name = try ClusterName("bench-\(number)")
        let request = ClientRequest.startCluster(
            ClientRequest.StartCluster(
                cluster: ClusterID(high: 3, low: UInt64(number)), name: name, machine: machine,
                machineConfiguration: ByteBuffer(),
                nodes: try nodes.indices.map { try NodeName("n\($0 + 1)") }, timeoutMilliseconds: 3_000))
        guard case .clusterStarted = ask(request) else { throw FlotillaError(.internalError, "no cluster was started") }
        guard case .located(let located) = ask(.locate(cluster: name, waits: true, timeoutMilliseconds: 3_000)),
            located.leader == located.local
        else { throw FlotillaError(.internalError, "the first node does not lead") }
        return located.local
    }

    /// Opens a client session with the leader `server`, and returns the session's ID.
    func openSession(of server: ServerUID) throws -> UInt64 {
        guard case .sessionOpened(let opened) = ask(.openSession(server, home: nil, timeoutMilliseconds: 3_000)) else {
            throw FlotillaError(.internalError, "no session was opened")
        }
        return opened.id
    }

    private func ask(_ request: ClientRequest) -> ClientResponse? {
        client.response = nil
        send(request.frameType) { request.encodeBody(into: &$0) }
        for _ in 0..<1_000 where client.response == nil { run(milliseconds: 5) }
        return client.response
    }

    private func send(_ type: FrameType, _ body: (inout ByteBuffer) -> Void) {
        var frame = ByteBuffer()
        frame.writeFrame(type, correlation: 1, body)
        receive(&frame)
        settle()
    }

    /// Delivers bytes from the client to the first node.
    func receive(_ bytes: inout ByteBuffer) {
        guard let clientLink else { return }
        must { try nodes[0].kernel.engine.receive(&bytes, on: clientLink) }
    }

    private func run(milliseconds: Int) {
        for _ in stride(from: 0, to: milliseconds, by: 5) {
            now = now + .milliseconds(5)
            for node in nodes {
                node.kernel.engine.setTime(now, wallClock: now.nanoseconds)
                node.kernel.advance()
            }
            settle()
        }
    }

    /// Runs all nodes, without advancing the clock, until no node has work left.
    func settle() {
        var isQuiet = false
        while !isQuiet {
            isQuiet = true
            for node in nodes where turn(node) { isQuiet = false }
        }
    }

    private func turn(_ node: Node) -> Bool {
        let more = node.kernel.endTurn()
        let (records, links, dials) = (
            node.kernel.engine.output.records, node.kernel.engine.output.links, node.kernel.engine.output.dials
        )
        guard more || !records.isEmpty || !links.isEmpty || !dials.isEmpty else { return false }
        node.kernel.engine.output.records = []
        node.kernel.engine.output.links = []
        node.kernel.engine.output.dials = []
        for dial in dials { connect(dial, from: node) }
        for link in links { send(link, from: node) }
        if !records.isEmpty { makeDurable(records, on: node) }
        return true
    }

    private func connect(_ dial: Engine.Dial, from node: Node) {
        guard let target = nodes.first(where: { $0.address == dial.address }) else {
            return node.kernel.engine.connectFailed(dial)
        }
        let (near, far) = (node.kernel.engine.connected(dial).id, target.kernel.engine.accepted().id)
        node.wires.append((near, .node(target, far)))
        target.wires.append((far, .node(node, near)))
    }

    private func send(_ link: Link, from node: Node) {
        guard let wire = node.wires.first(where: { $0.link == link.id }) else { return link.drain { _ in } }
        // Deliver all queued frames in one buffer, as a single read from a socket would.
        var bytes = ByteBuffer()
        link.drain { bytes.writeImmutableBuffer($0) }
        switch wire.to {
        case .client: client.receive(&bytes)
        case .node(let target, let far): must { try target.kernel.engine.receive(&bytes, on: far) }
        }
        // Close both ends if the kernel asks for it. When two nodes have dialled each other, one node closes the
        // duplicate connection.
        if link.closesAfterFlush, case .node(let target, let far) = wire.to {
            close(link.id, of: node)
            close(far, of: target)
        }
    }

    private func close(_ link: LinkID, of node: Node) {
        node.wires.removeAll { $0.link == link }
        node.kernel.engine.closed(link, reason: "closed")
    }

    private func makeDurable(_ records: [WALRecord], on node: Node) {
        let notices = records.compactMap { record -> DurableNotice? in
            switch record {
            case .entries(let entries):
                .entries(entries.uid, epoch: entries.epoch, through: entries.last, term: entries.lastTerm)
            case .hardState(let uid, let state): .hardState(uid, state)
            case .serverCreated(let creation): .serverCreated(creation.uid)
            default: nil
            }
        }
        node.status.settled += UInt64(records.count)
        node.status.batches += 1
        node.kernel.walCompleted(notices, status: node.status)
    }
}

/// A simulated client that counts the results of commands, and stores the latest response to any other request.
final class ResultCounter {
    private(set) var results = 0
    var response: ClientResponse?

    func receive(_ bytes: inout ByteBuffer) {
        while let length: UInt32 = bytes.readInteger(endianness: .little),
            let frame = bytes.readSlice(length: Int(length))
        {
            let body = frame.getSlice(at: frame.readerIndex + 12, length: frame.readableBytes - 12) ?? ByteBuffer()
            let type = frame.getInteger(at: frame.readerIndex, as: UInt8.self).flatMap(FrameType.init)
            switch type {
            case .results:
                results += Int(body.getInteger(at: body.readerIndex + 24, endianness: .little) as UInt32? ?? 0)
            case .welcome, nil: break
            case let type?: response = must { try ClientResponse.decode(type, body: body) }
            }
        }
    }
}
