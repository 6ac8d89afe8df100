import FlotillaConsensus
import FlotillaMachine
import FlotillaMachines
import FlotillaStorage
import FlotillaWire
import Foundation
import NIOCore
import Testing

@testable import FlotillaEngine

/// Three engines in one thread, each with a member of one `kv` cluster. Connections and write-ahead logs are in memory,
/// snapshots and segments are real files, and only the test advances the clock.
final class EngineCluster {
    final class Node {
        let engine: Engine
        let server: HostedServer
        /// Whether the node's connections to its peers lose all data.
        var isCutOff = false
        /// Whether records stay in `unsynced` instead of becoming durable.
        var isDiskPaused = false
        /// The results and rejections that clients have received, by correlation ID.
        fileprivate(set) var outcomes: [UInt64: Result<ByteBuffer, FlotillaError>] = [:]
        fileprivate let delegate: BareDelegate
        fileprivate let worker: StorageWorker
        fileprivate var unsynced: [WALRecord] = []
        fileprivate var status = WALStatus()
        /// The other end of each connection to a peer.
        fileprivate var wires: [LinkID: (node: Int, link: LinkID)] = [:]

        fileprivate init(_ engine: Engine, hosting creation: ServerCreation, worker: StorageWorker) throws {
            (self.engine, self.worker, delegate) = (engine, worker, BareDelegate(of: engine))
            let machine = try engine.makeFirstMachine(for: creation, isNewCluster: true)
            server = engine.create(creation, machine: machine) { _ in }
        }
    }

    private(set) var nodes: [Node] = []
    private let root = NSTemporaryDirectory() + "engine-cluster-\(UUID().uuidString)"
    private var now = Instant(nanoseconds: 1_000_000_000)
    private var correlation: UInt64 = 0
    private var wallClock: UInt64 { 1_795_000_000_000_000_000 + now.nanoseconds }

    /// Starts the cluster, and makes the member on the first node its leader.
    init(_ configuration: KernelConfiguration = KernelConfiguration()) async throws {
        let name = try ClusterName("c")
        let members = try (1...3).map { (number: UInt64) in
            Member(
                id: ServerID(cluster: name, node: try NodeName("n\(number)")), uid: ServerUID(high: 1, low: number),
                nodeID: NodeID(high: 7, low: number), address: NodeAddress(host: "host", port: UInt16(number)))
        }
        for member in members {
            let engine = Engine(
                identity: Hello.Node(
                    id: member.nodeID, name: member.id.node, incarnation: Incarnation(1), address: member.address),
                start: (0, 0), configuration: configuration, registry: .shipped,
                recovered: RecoveredNode(nodeID: member.nodeID), seed: member.uid.low, now: now, wallClock: wallClock,
                applyMark: ApplyMark())
            let creation = ServerCreation(
                uid: member.uid, clusterID: ClusterID(high: 2, low: 1), clusterName: name, id: member.id,
                machine: KeyValue.registryName, machineConfiguration: ByteBuffer(),
                initial: ClusterConfiguration(members: members), createdAt: wallClock)
            let (path, files) = ("\(root)/\(member.id.node)", AsyncFiles { PosixFileSystem(handler: $0) })
            try await files.durablyMakeDirectory("\(path)/servers")
            nodes.append(try Node(engine, hosting: creation, worker: StorageWorker(dataDirectory: path, files: files)))
        }
        try await run { nodes.allSatisfy { $0.engine.nodesUp.count == 2 } }
        nodes[0].engine.step(nodes[0].server, .triggerElection)
        try await run { nodes[0].server.core.readyToServe }
    }

    deinit {
        for node in nodes { node.engine.tearDown() }
        // A leftover temporary directory does not affect the result of a test.
        try? FileManager.default.removeItem(atPath: root)
    }

    // MARK: Clients

    /// Sends a put to a node, and returns its correlation ID.
    func put(_ key: String, _ value: String, on node: Node) throws -> UInt64 {
        try send(.commands, to: node) { buffer, number in
            let start = buffer.writerIndex
            CommandBatch.begin(target: node.server.uid, into: &buffer)
            CommandBatch.append(correlation: number, into: &buffer) { body in
                CommandPrefix().encode(into: &body)
                KeyValue.Command.put(KeyValue.Key(key), ByteBuffer(string: value), ifIndex: nil).encode(into: &body)
            }
            CommandBatch.setCount(1, from: start, in: &buffer)
        }
    }

    /// Sends a get to a node, and returns its correlation ID.
    func get(_ key: String, _ consistency: QueryConsistency, on node: Node) throws -> UInt64 {
        try send(.queries, to: node) { buffer, number in
            let start = buffer.writerIndex
            QueryBatch.begin(target: node.server.uid, consistency: consistency, into: &buffer)
            QueryBatch.append(correlation: number, into: &buffer) {
                KeyValue.Query.get(KeyValue.Key(key)).encode(into: &$0)
            }
            QueryBatch.setCount(1, from: start, in: &buffer)
        }
    }

    /// Waits for the result of a request, and throws its rejection.
    @discardableResult
    func result(of request: UInt64, on node: Node) async throws -> ByteBuffer {
        try await run { node.outcomes[request] != nil }
        return try #require(node.outcomes[request]).get()
    }

    /// Waits for the value that a get has found.
    func value(of request: UInt64, on node: Node) async throws -> String? {
        var reader = WireReader(try await result(of: request, on: node))
        return if case .item(let item) = try KeyValue.Answer(from: &reader) { String(buffer: item.value) } else { nil }
    }

    private func send(_ type: FrameType, to node: Node, _ body: (inout ByteBuffer, UInt64) -> Void) throws -> UInt64 {
        correlation += 1
        var frames = ByteBuffer()
        frames.writeFrame(.hello) { Hello(role: .client(1), features: 0).encode(into: &$0) }
        frames.writeFrame(type) { body(&$0, correlation) }
        try node.engine.receive(&frames, on: node.engine.accepted().id)
        return correlation
    }

    private func receiveResponses(_ bytes: inout ByteBuffer, from node: Node) throws {
        while let length: UInt32 = bytes.readInteger(endianness: .little),
            var body = bytes.readSlice(length: Int(length))
        {
            let type = body.getInteger(at: body.readerIndex, as: UInt8.self).flatMap(FrameType.init)
            body.moveReaderIndex(forwardBy: FrameHeader.byteCount - 4)
            var reader = WireReader(body)
            if type == .results || type == .answers {
                _ = try ResultBatch.decode(body) { number, _, reply in node.outcomes[number] = .success(reply) }
            } else if type == .rejections {
                let rejections = try Rejections(from: &reader)
                for number in rejections.correlations { node.outcomes[number] = .failure(rejections.error) }
            }
        }
    }

    // MARK: The event loop

    /// Advances the clock until `condition` holds, and fails if that takes more than 20 simulated seconds.
    func run(until condition: () -> Bool, sourceLocation: SourceLocation = #_sourceLocation) async throws {
        let end = now + .seconds(20)
        while !condition(), now < end { try await run(for: .milliseconds(5)) }
        try #require(condition(), sourceLocation: sourceLocation)
    }

    func run(for duration: Duration) async throws {
        let end = now + duration
        while now < end {
            now = now + .milliseconds(5)
            for node in nodes {
                node.engine.setTime(now, wallClock: wallClock)
                node.engine.advance()
                if node.engine.isHousekeepingDue { check(node.engine) }
            }
            var isBusy = true
            while isBusy {
                isBusy = false
                for node in nodes where try await turn(node) { isBusy = true }
            }
        }
    }

    private func check(_ engine: Engine) {
        let pause = engine.beginHousekeeping()
        engine.checkPeers(wasStopped: false) { _ in }
        engine.dialMissingPeers()
        engine.checkClients(after: pause)
        engine.checkStorage()
        engine.visitServers { _ in false }
    }

    /// Ends a node's turn and performs its output. Returns whether there was any.
    private func turn(_ node: Node) async throws -> Bool {
        let hasMore = node.engine.endTurn(begin: {}, exchange: {}, hasMore: { false })
        let output = node.engine.drainOutput()
        node.unsynced += output.records
        let isSynced = !node.isDiskPaused && !node.unsynced.isEmpty
        if isSynced { sync(node) }
        for link in output.links { try flush(link, of: node) }
        for dial in output.dials { connect(dial, from: node) }
        for job in output.jobs { node.engine.jobEnded(await node.worker.run(job)) }
        return hasMore || isSynced || !output.links.isEmpty || !output.dials.isEmpty || !output.jobs.isEmpty
    }

    private func sync(_ node: Node) {
        let records = exchange(&node.unsynced, with: [])
        node.status.settled += UInt64(records.count)
        node.status.batches += 1
        node.engine.note(node.status)
        node.engine.recordsAreDurable(
            records.compactMap { record in
                switch record {
                case .entries(let batch):
                    .entries(batch.uid, epoch: batch.epoch, through: batch.last, term: batch.lastTerm)
                case .hardState(let uid, let state): .hardState(uid, state)
                case .serverCreated(let creation): .serverCreated(creation.uid)
                case .snapshotFloor(let uid, let index, _): .snapshotFloor(uid, index)
                default: nil
                }
            })
    }

    private func connect(_ dial: Engine.Dial, from node: Node) {
        let (near, far) = (Int(node.engine.identity.address.port) - 1, Int(dial.address.port) - 1)
        guard !node.isCutOff, !nodes[far].isCutOff else { return node.engine.connectFailed(dial) }
        let (outgoing, incoming) = (node.engine.connected(dial).id, nodes[far].engine.accepted().id)
        (node.wires[outgoing], nodes[far].wires[incoming]) = ((far, incoming), (near, outgoing))
    }

    private func flush(_ link: Link, of node: Node) throws {
        var bytes = ByteBuffer()
        link.drain { bytes.writeImmutableBuffer($0) }
        if link.isFromClient { return try receiveResponses(&bytes, from: node) }
        guard let wire = node.wires[link.id] else { return }
        let other = nodes[wire.node]
        if !node.isCutOff, !other.isCutOff { try other.engine.receive(&bytes, on: wire.link) }
        guard link.closesAfterFlush else { return }
        (node.wires[link.id], other.wires[wire.link]) = (nil, nil)
        node.engine.closed(link.id, reason: "closed")
        other.engine.closed(wire.link, reason: "closed")
    }
}
