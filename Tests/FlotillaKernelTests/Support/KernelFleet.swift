import FlotillaConsensus
import FlotillaMachine
import FlotillaMachines
import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// A fleet of kernels that run in one thread, with in-memory connections and disks, and a clock that only the test
/// advances. By default, frames are delivered and records become durable immediately.
final class KernelFleet {
    /// One simulated node, which consists of a kernel, its disk and its connections.
    final class Node {
        let name: NodeName
        var id: NodeID
        var address: NodeAddress
        var kernel: Kernel
        var isRunning = true
        var incarnation = Incarnation(1)
        /// Whether write-ahead log records become durable immediately. If `false`, records become durable only when the
        /// test calls `sync`.
        var hasPromptDisk = true
        var unsynced: [WALRecord] = []
        var log: [WALRecord] = []
        var status = WALStatus()
        var wires: [LinkID: Wire] = [:] {
            didSet { orderedWires = wires.sorted { $0.key.rawValue < $1.key.rawValue }.map(\.value) }
        }
        /// The values of `wires`, sorted by link ID. The order is cached, because sorting in every turn would take most
        /// of a test's time.
        fileprivate var orderedWires: [Wire] = []
        /// The background jobs that the kernel has requested and that have not been run.
        var jobs: [StorageJob] = []
        /// Whether the jobs of worker threads wait in `machineJobs` instead of running immediately.
        var holdsMachineJobs = false
        var machineJobs: [MachineJob] = []
        /// The number of jobs that the kernel has requested to clean up the retained files of deleted members. These
        /// jobs are not added to `jobs`.
        var tidyings = 0
        /// The approved state machine versions that are saved in the node's data directory.
        var approvals: [Approval]?
        var treeNames: UsedTreeNames?
        var restores: [ServerUID: RestoreDecision]?
        /// The roster that is saved in the node's data directory. `formatLevel` is the directory's format level.
        var roster: Roster?
        var formatLevel = FormatLevel.original
        /// Whether the jobs that save the roster and the format level complete immediately. If `false`, the jobs are
        /// added to `jobs`.
        var savesRosterPromptly = true
        var calls: [HandlerCall] = []
        /// The deleted members whose deletion records the node's write-ahead log no longer needs to retain.
        var settledDeletions: [ServerUID] = []
        /// All events that the node's kernel has reported.
        var events: [KernelEvent] = []
        var audits: [String] = []
        /// The disk error for which the kernel has asked the node to exit, or `nil` if there is none.
        var failure: StorageError?
        /// The number of `HealingMessage` frames that the node has sent. These frames are counted separately because
        /// they have no `FrameType`.
        var healingFramesSent = 0
        /// The types of the frames that the node has sent to other nodes, except for `HealingMessage` frames.
        var sentToPeers: [FrameType] = []

        init(name: NodeName, id: NodeID, address: NodeAddress, kernel: Kernel) {
            self.name = name
            self.id = id
            self.address = address
            self.kernel = kernel
        }

        /// Runs the waiting jobs of worker threads, and reports their end.
        func endMachineJobs() {
            for job in exchange(&machineJobs, with: []) {
                job.run { 0 }
                kernel.engine.machineJobEnded(job)
            }
        }
    }

    /// The receiving end of a connection: another node or a test client.
    enum End {
        case node(Node, LinkID)
        case client(TestClient)
    }

    /// One direction of a connection.
    final class Wire {
        let to: End
        var bytes = ByteBuffer()
        /// The bytes that are in transit, each chunk with its arrival time.
        var late: [(due: Instant, bytes: ByteBuffer)] = []
        /// Whether the connection is stalled, so that the sent bytes stay in the socket's buffer.
        var isStalled = false
        init(to: End) { self.to = to }
    }

    var nodes: [Node] = []
    var now = Instant(nanoseconds: 1_000_000_000)
    var configuration = KernelConfiguration()
    let machines: MachineRegistry
    /// The state machine registries of the nodes that do not use the common registry `machines`.
    var machinesOfNodes: [NodeName: MachineRegistry] = [:]
    /// The `peers` setting of each node that was added with `addNode`.
    var peersOfNodes: [NodeID: [(name: NodeName, address: NodeAddress)]] = [:]
    /// The nodes that simulate an unsupported release, whose handshakes announce no features.
    var olderNodes: Set<NodeName> = []
    /// For each node, the random numbers that identify its next run and its previous run. Nodes without an entry use
    /// zeros.
    var starts: [NodeName: (number: UInt64, previous: UInt64)] = [:]
    /// The amount by which each node's wall clock is ahead of the true time. Nodes without an entry have accurate
    /// clocks.
    var clockLeads: [NodeName: Duration] = [:]
    /// The memory pages in which the nodes record the entries that they are applying. The pages survive a restart of
    /// the node.
    var marks: [NodeName: ApplyMarkPage] = [:]
    /// The certificate identity that each node presents to other nodes. Nodes without an entry present no certificate.
    var speakers: [NodeName: Speaker] = [:]
    /// Returns the network delay from one node to another, or `nil` to drop the data silently.
    var delay: (_ from: Node, _ to: Node) -> Duration? = { _, _ in .zero }
    /// Addresses that refuse connections.
    var closedAddresses: Set<NodeAddress> = []
    /// The contents of the data directories that `wipe` has replaced, indexed by node ID.
    var shelf: [NodeID: (log: [WALRecord], roster: Roster?, formatLevel: FormatLevel)] = [:]
    /// Pairs of nodes that can't reach each other.
    private var cuts: Set<Set<NodeName>> = []

    /// Whether every node is started with the addresses of the others.
    private let knowsAll: Bool
    /// The zones of the initial nodes, in node order. Nodes beyond the end of the array have no zone.
    private let zones: [String]

    /// Creates a fleet of `count` nodes named `n1`, `n2` and so on.
    ///
    /// - Parameters:
    ///   - heals: Whether the fleet moves members and leaders automatically. Healing is off by default, because most
    ///     tests need stable leaders.
    ///   - isFounded: Whether the fleet creates a catalogue. Otherwise it stays in the state before its first census.
    init(
        _ count: Int, machines: MachineRegistry = .shipped, configuration: KernelConfiguration = .init(),
        knowsAll: Bool = true, heals: Bool = false, isFounded: Bool = true, zones: String = ""
    ) throws {
        self.machines = machines
        self.knowsAll = knowsAll
        self.zones = zones.map(String.init)
        self.configuration = configuration
        self.configuration.keepsCatalogue = isFounded
        self.configuration.awaitsFleet = false
        self.configuration.healsAutomatically = heals && configuration.healsAutomatically
        for number in 1...count {
            let name = try NodeName("n\(number)")
            let id = NodeID(high: 7, low: UInt64(number))
            let address = NodeAddress(host: "host", port: UInt16(number))
            let kernel = try makeKernel(
                Hello.Node(id: id, name: name, incarnation: Incarnation(1), address: address),
                RecoveredNode(nodeID: id), count)
            nodes.append(Node(name: name, id: id, address: address, kernel: kernel))
        }
    }

    func makeKernel(_ identity: Hello.Node, _ recovered: RecoveredNode, _ count: Int) throws -> Kernel {
        let seeds = try (1...(knowsAll ? count : 1)).filter { _ in knowsAll }.map { number in
            (name: try NodeName("n\(number)"), address: NodeAddress(host: "host", port: UInt16(number)))
        }
        var configuration = configuration
        if (1..<zones.count + 1).contains(Int(identity.address.port)) {
            configuration.zone = zones[Int(identity.address.port) - 1]
        }
        let kernel = Kernel(
            identity: identity, start: starts[identity.name] ?? (0, 0), configuration: configuration,
            registry: machinesOfNodes[identity.name] ?? machines, seeds: peersOfNodes[identity.id] ?? seeds,
            recovered: recovered, seed: identity.id.low &* 31 &+ identity.incarnation.rawValue, now: now,
            wallClock: wallClock(of: identity.name),
            applyMark: try marks[identity.name].map { try ApplyMark($0) } ?? ApplyMark())
        kernel.engine.programIsKnown(1)
        return kernel
    }

    subscript(_ number: Int) -> Node { nodes[number - 1] }

    // MARK: Time

    /// The true time in nanoseconds since 1970. It begins in November 2026.
    var trueTime: UInt64 { 1_795_000_000_000_000_000 + now.nanoseconds }

    /// Returns the time on a node's wall clock, in nanoseconds since 1970.
    func wallClock(of node: NodeName) -> UInt64 {
        let lead = clockLeads[node] ?? .zero
        return lead < .zero ? trueTime - (.zero - lead).wholeNanoseconds : trueTime + lead.wholeNanoseconds
    }

    /// Runs turns and delivers frames until nothing more happens without the clock moving.
    func settle() {
        var isQuiet = false
        while !isQuiet {
            isQuiet = true
            for node in nodes where node.isRunning { if turn(node) { isQuiet = false } }
            for node in nodes where node.isRunning { if deliver(from: node) { isQuiet = false } }
        }
    }

    /// Advances the clock in steps of 5 ms, and runs all work that becomes due.
    func run(milliseconds: Int) {
        settle()
        for _ in 0..<(milliseconds / 5) {
            now = now + .milliseconds(5)
            for node in nodes where node.isRunning {
                node.kernel.engine.setTime(now, wallClock: wallClock(of: node.name))
                node.kernel.advance()
            }
            settle()
        }
    }

    /// Runs the fleet until `holds` returns `true` or the time limit is reached.
    ///
    /// - Returns: Whether the condition was met.
    func run(atMost milliseconds: Int = 10_000, until holds: () -> Bool) -> Bool {
        for _ in 0..<(milliseconds / 5) {
            if holds() { return true }
            run(milliseconds: 5)
        }
        return holds()
    }

    private func turn(_ node: Node) -> Bool {
        var more = node.kernel.endTurn()
        checkLists(of: node)
        let events = node.kernel.drainEvents()
        let output = node.kernel.engine.drainOutput()
        if let failure = output.failure { node.failure = failure }
        node.machineJobs += output.machineJobs
        if !node.holdsMachineJobs, !node.machineJobs.isEmpty {
            node.endMachineJobs()
            more = true
        }
        // Return early if the turn has no output, which is the usual case, because a debug build is slow even with
        // empty arrays.
        let reports: Int = events.count + output.calls.count
        let writes: Int = output.jobs.count + output.settledDeletions.count + output.records.count
        if reports + writes + output.links.count + output.dials.count == 0 { return more }
        node.events += events
        node.audits += output.audits.map(\.description)
        let wasNoted = acceptJobs(output.jobs, of: node)
        node.calls += output.calls
        node.settledDeletions += output.settledDeletions
        if !output.records.isEmpty { write(output.records, on: node) }
        for link in output.links { send(link, from: node) }
        for dial in output.dials { connect(dial, from: node) }
        return more || wasNoted || !output.records.isEmpty || !output.links.isEmpty || !output.dials.isEmpty
    }

    /// Completes the routine jobs, such as saving the roster, and adds all other jobs to `node.jobs` for the test to
    /// handle.
    ///
    /// - Returns: Whether a job's completion was reported to the kernel.
    private func acceptJobs(_ jobs: [StorageJob], of node: Node) -> Bool {
        var wasNoted = false
        for job in jobs {
            switch job.work {
            case .tidyDiscards:
                node.tidyings += 1
                continue
            case .noteTreeNames(let names): node.treeNames = names
            case .noteRestores(let decisions): node.restores = decisions
            case .noteApprovals(let approvals) where node.hasPromptDisk: node.approvals = approvals
            case .noteRoster(let roster) where node.savesRosterPromptly: node.roster = roster
            case .markDirectory(let level) where node.savesRosterPromptly: node.formatLevel = level
            default:
                node.jobs.append(job)
                continue
            }
            node.kernel.engine.jobEnded(StorageOutcome(number: job.number, server: job.server, result: .success(.done)))
            wasNoted = true
        }
        return wasNoted
    }

    /// Verifies that every member that needs periodic checks is on the kernel's lists for those checks. Skipped on
    /// nodes with more than 16 members, where the verification would be too slow.
    private func checkLists(of node: Node) {
        guard node.kernel.servers.slotCount <= 16 else { return }
        for server in node.kernel.hostedServers {
            if server.hasTimeouts, !server.isTracked { Issue.record("\(server.creation.id) is not tracked") }
            if server.hasUnrecordedProgress, !server.isUnrecorded {
                Issue.record("\(server.creation.id) is not recorded")
            }
        }
    }

    // MARK: Disk

    private func write(_ records: [WALRecord], on node: Node) {
        node.unsynced += records
        if node.hasPromptDisk { sync(node) }
    }

    /// Makes all written records durable.
    func sync(_ node: Node) {
        let records = node.unsynced
        node.unsynced = []
        node.log += records
        let notices = records.compactMap { record -> DurableNotice? in
            switch record {
            case .entries(let entries):
                .entries(entries.uid, epoch: entries.epoch, through: entries.last, term: entries.lastTerm)
            case .hardState(let uid, let state): .hardState(uid, state)
            case .serverCreated(let creation): .serverCreated(creation.uid)
            case .snapshotFloor(let uid, let index, _): .snapshotFloor(uid, index)
            case .serverDeleted(let uid, _, _, _): .serverDeleted(uid)
            case .peer(let peer): .peer(peer.nodeID)
            case .truncated, .lastApplied, .filesReleased, .serverLost, .logEnd: nil
            }
        }
        node.status.settled += UInt64(records.count)
        if !records.isEmpty { node.status.batches += 1 }
        node.kernel.walCompleted(notices, status: node.status)
    }

    // MARK: Connections

    private func connect(_ dial: Engine.Dial, from node: Node) {
        guard let target = nodes.first(where: { $0.address == dial.address }), target.isRunning,
            !cuts.contains([node.name, target.name]), !closedAddresses.contains(dial.address)
        else { return node.kernel.engine.connectFailed(dial) }
        let near = node.kernel.engine.connected(dial, as: speakers[target.name] ?? .anybody)
        let far = target.kernel.engine.accepted(as: speakers[node.name] ?? .anybody)
        node.wires[near.id] = Wire(to: .node(target, far.id))
        target.wires[far.id] = Wire(to: .node(node, near.id))
    }

    func connect(_ client: TestClient, to node: Node, as speaker: Speaker = .anybody) {
        let link = node.kernel.engine.accepted(as: speaker)
        client.link = link.id
        node.wires[link.id] = Wire(to: .client(client))
    }

    private func send(_ link: Link, from node: Node) {
        guard let wire = node.wires[link.id] else { return link.drain { _ in } }
        link.drain { wire.bytes.writeImmutableBuffer($0) }
        if wire.isStalled { node.kernel.engine.socketHolds(wire.bytes.readableBytes, of: link) }
        if link.closesAfterFlush {
            _ = deliver(wire, from: node)
            close(link.id, of: node)
        }
    }

    private func deliver(from node: Node) -> Bool {
        var delivered = false
        for wire in node.orderedWires where deliver(wire, from: node) { delivered = true }
        return delivered
    }

    private func deliver(_ wire: Wire, from node: Node) -> Bool {
        if wire.bytes.readableBytes > 0, !wire.isStalled {
            var time: Duration? = .zero
            if case .node(let target, _) = wire.to { time = delay(node, target) }
            // A chunk never arrives before the preceding chunk, because a TCP connection preserves order.
            if let time { wire.late.append((max(now + time, wire.late.last?.due ?? now), wire.bytes)) }
            wire.bytes = ByteBuffer()
        }
        var delivered = false
        while wire.late.count > 0, wire.late[0].due <= now {
            let next = wire.late.removeFirst()
            delivered = true
            var bytes = next.bytes
            switch wire.to {
            case .client(let client): client.receive(&bytes)
            case .node(let target, let link):
                note(bytes, from: node)
                if olderNodes.contains(node.name) { removeFeatures(from: &bytes) }
                do { try target.kernel.engine.receive(&bytes, on: link) } catch { Issue.record("\(error)") }
                #expect(bytes.readableBytes == 0, "a kernel left whole frames behind")
            }
        }
        return delivered
    }

    /// Clears the feature bits if `bytes` starts with a handshake frame.
    private func removeFeatures(from bytes: inout ByteBuffer) {
        let start = bytes.readerIndex + FrameHeader.byteCount
        guard let type = bytes.getInteger(at: bytes.readerIndex + 4, as: UInt8.self).flatMap(FrameType.init),
            type == .hello || type == .welcome,
            var reader = bytes.getSlice(at: start, length: bytes.writerIndex - start).map({ WireReader($0) }),
            var hello = try? Hello(from: &reader)
        else { return }
        hello.features = 0
        var body = ByteBuffer()
        hello.encode(into: &body)
        bytes.setBuffer(body, at: start)
    }

    private func note(_ bytes: ByteBuffer, from node: Node) {
        var rest = bytes
        while let length: UInt32 = rest.getInteger(at: rest.readerIndex, endianness: .little),
            let type = rest.getInteger(at: rest.readerIndex + 4, as: UInt8.self)
        {
            if let known = FrameType(rawValue: type) { node.sentToPeers.append(known) }
            if type == HealingMessage.frameType { node.healingFramesSent += 1 }
            rest.moveReaderIndex(forwardBy: Int(length) + 4)
        }
    }

    func close(_ link: LinkID, of node: Node) {
        guard let wire = node.wires.removeValue(forKey: link) else { return }
        node.kernel.engine.closed(link, reason: "closed")
        if case .node(let target, let far) = wire.to {
            target.wires[far] = nil
            target.kernel.engine.closed(far, reason: "closed")
        }
    }

    // MARK: Faults

    /// Kills a node: its connections are closed, and records that were not durable are lost.
    func kill(_ node: Node) {
        node.isRunning = false
        node.unsynced = []
        for link in node.wires.keys.sorted(by: { $0.rawValue < $1.rawValue }) { close(link, of: node) }
    }

    /// Stops a node as if its host had lost power, so that the other nodes are not notified that their connections are
    /// closed.
    func vanish(_ node: Node) {
        node.isRunning = false
        node.unsynced = []
        node.wires = [:]
        for other in nodes {
            other.wires = other.wires.filter { _, wire in
                if case .node(let target, _) = wire.to { target !== node } else { true }
            }
        }
    }

    /// Stalls or resumes the data that `node` sends on the connection `id`.
    func setStalled(_ isStalled: Bool, _ id: LinkID?, of node: Node) {
        guard let id, let link = node.kernel.engine.links[id] else { return }
        node.wires[id]?.isStalled = isStalled
        if !isStalled { node.kernel.engine.socketHolds(0, of: link) }
        settle()
    }

    /// Creates a network partition between two nodes, and closes their connections.
    func cut(_ left: Node, _ right: Node) {
        cuts.insert([left.name, right.name])
        for (link, wire) in left.wires.sorted(by: { $0.key.rawValue < $1.key.rawValue }) {
            if case .node(let target, _) = wire.to, target === right { close(link, of: left) }
        }
    }

    /// Lets two nodes reach each other again.
    func heal(_ left: Node, _ right: Node) { cuts.remove([left.name, right.name]) }

    /// Lets all nodes reach each other again.
    func heal() { cuts.removeAll() }

    // MARK: Clusters

    /// Connects a client to a node.
    func client(of node: Node, as speaker: Speaker = .anybody, features: UInt64 = 0) -> TestClient {
        let client = TestClient(fleet: self, node: node)
        connect(client, to: node, as: speaker)
        client.hello(features: features)
        return client
    }

    /// Starts a cluster on some nodes and returns once it has a leader.
    @discardableResult
    func start(_ name: String, machine: String = "counter", on numbers: [Int]) throws -> ClusterStarted {
        run(milliseconds: 50)
        let client = client(of: self[numbers[0]])
        let response = try client.start(name, machine: machine, on: numbers.map { "n\($0)" })
        guard case .clusterStarted(let started) = response else {
            throw FlotillaError(.internalError, "no start: \(String(describing: response))")
        }
        settle()
        return started
    }

    /// Returns the running member of `cluster` on the node `number`, if any.
    func server(_ cluster: String, on number: Int) -> HostedServer? {
        (try? ClusterName(cluster)).flatMap { self[number].kernel.servers[$0] }
    }

    /// Returns the number of the first running node whose member of `cluster` is leader.
    func leader(of cluster: String) -> Int? {
        nodes.indices.map { $0 + 1 }.first {
            self[$0].isRunning && server(cluster, on: $0)?.core.role == .leader
        }
    }
}
