import FlotillaConsensus
import FlotillaMachine
import FlotillaMachines
import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaKernel

/// Kernels in one thread, with connections and disks in memory and a clock that only tests move. Frames arrive at once,
/// and records are durable at once, unless a test says otherwise.
final class KernelFleet {
    /// One node: a kernel, and the disk and the connections around it.
    final class Node {
        let name: NodeName
        var id: NodeID
        var address: NodeAddress
        var kernel: Kernel
        var isRunning = true
        var incarnation = Incarnation(1)
        /// Whether records become durable at once, or only by `sync`.
        var hasPromptDisk = true
        var unsynced: [WALRecord] = []
        var log: [WALRecord] = []
        var status = WALStatus()
        var wires: [LinkID: Wire] = [:] {
            didSet { orderedWires = wires.sorted { $0.key.rawValue < $1.key.rawValue }.map(\.value) }
        }
        /// The wires in the order of their links. Sorting them in each turn would take most of the time of a test.
        fileprivate var orderedWires: [Wire] = []
        /// Background jobs of its kernel that have not been run.
        var jobs: [StorageJob] = []
        /// How many jobs have looked for old data of deleted servers. They are not in `jobs`.
        var tidyings = 0
        /// The approved versions in its data directory.
        var approvals: [Approval]?
        /// The roster in its data directory, and the level that the directory is marked with.
        var roster: Roster?
        var formatLevel = FormatLevel.original
        /// Whether the jobs that write these end at once. Otherwise they are in `jobs`.
        var savesRosterPromptly = true
        var calls: [HandlerCall] = []
        /// The deletions that its log may forget.
        var settledDeletions: [ServerUID] = []
        /// The events of its kernel.
        var events: [KernelEvent] = []
        var healing: [HealingEvent] = []
        var audits: [String] = []
        var warnings: [MachineWarning] = []
        /// Why its kernel wants the node to end; `nil` if it doesn't.
        var failure: StorageError?
        /// How many frames with a `HealingMessage` it has sent. These have no `FrameType`.
        var healingFramesSent = 0
        /// The types of all other frames that it has sent to other nodes.
        var sentToPeers: [FrameType] = []

        init(name: NodeName, id: NodeID, address: NodeAddress, kernel: Kernel) {
            self.name = name
            self.id = id
            self.address = address
            self.kernel = kernel
        }
    }

    /// Where a connection leads.
    enum End {
        case node(Node, LinkID)
        case client(TestClient)
    }

    /// One direction of a connection.
    final class Wire {
        let to: End
        var bytes = ByteBuffer()
        /// Bytes that are on their way, and when they arrive.
        var late: [(due: Instant, bytes: ByteBuffer)] = []
        /// Whether the socket takes nothing.
        var isStalled = false
        init(to: End) { self.to = to }
    }

    var nodes: [Node] = []
    var now = Instant(nanoseconds: 1_000_000_000)
    var configuration = KernelConfiguration()
    let machines: MachineRegistry
    /// The machines of nodes that do not have `machines`.
    var machinesOfNodes: [NodeName: MachineRegistry] = [:]
    /// The peers in the settings of nodes that were added later.
    var peersOfNodes: [NodeID: [(name: NodeName, address: NodeAddress)]] = [:]
    /// Nodes that stand for an earlier release: no hello from or to them has `Hello.fleetFeature`.
    var olderNodes: Set<NodeName> = []
    /// The features that those hellos have instead.
    var olderFeatures: UInt64 = 0
    /// The random numbers of a node's next start and of the one before. They are zero for other nodes.
    var starts: [NodeName: (number: UInt64, previous: UInt64)] = [:]
    /// How far the wall clocks of nodes are ahead. Those of other nodes show the true time.
    var clockLeads: [NodeName: Duration] = [:]
    /// The pages in which nodes note what they apply. They outlive the kernels.
    var marks: [NodeName: ApplyMarkPage] = [:]
    /// What nodes show of themselves when they connect with others. Other nodes show nothing.
    var speakers: [NodeName: Speaker] = [:]
    /// How long bytes take from one node to another; `nil` if they never arrive, without notice.
    var delay: (_ from: Node, _ to: Node) -> Duration? = { _, _ in .zero }
    /// Addresses that refuse connections.
    var closedAddresses: Set<NodeAddress> = []
    /// The disks that nodes had before they were wiped.
    var shelf: [NodeID: (log: [WALRecord], roster: Roster?, formatLevel: FormatLevel)] = [:]
    /// Pairs of nodes that can't reach each other.
    private var cuts: Set<Set<NodeName>> = []

    /// Whether every node is started with the addresses of the others.
    private let knowsAll: Bool
    /// The zones of the first nodes.
    private let zones: [String]

    /// - Parameter heals: whether the fleet gets a catalogue, and moves members and leaders by itself. Most tests count servers,
    ///   records and jobs, and need their leaders to stay.
    init(
        _ count: Int, machines: MachineRegistry = .shipped, configuration: KernelConfiguration = .init(),
        knowsAll: Bool = true, heals: Bool = false, zones: String = ""
    ) throws {
        self.machines = machines
        self.knowsAll = knowsAll
        self.zones = zones.map(String.init)
        self.configuration = configuration
        self.configuration.keepsCatalogue = heals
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
        kernel.programIsKnown(1)
        return kernel
    }

    subscript(_ number: Int) -> Node { nodes[number - 1] }

    // MARK: Time

    /// The true time in nanoseconds since 1970. It begins in November 2026.
    var trueTime: UInt64 { 1_795_000_000_000_000_000 + now.nanoseconds }

    /// What the wall clock of a node shows, in nanoseconds since 1970.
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

    /// Moves the clock in steps of 5 ms, and lets everything happen that is due.
    func run(milliseconds: Int) {
        settle()
        for _ in 0..<(milliseconds / 5) {
            now = now + .milliseconds(5)
            for node in nodes where node.isRunning {
                node.kernel.setTime(now, wallClock: wallClock(of: node.name))
                node.kernel.advance()
            }
            settle()
        }
    }

    /// Runs until a condition holds, or the time is over.
    ///
    /// - Returns: whether it holds.
    func run(atMost milliseconds: Int = 10_000, until holds: () -> Bool) -> Bool {
        for _ in 0..<(milliseconds / 5) {
            if holds() { return true }
            run(milliseconds: 5)
        }
        return holds()
    }

    private func turn(_ node: Node) -> Bool {
        let more = node.kernel.endTurn()
        checkLists(of: node)
        let output = node.kernel.output
        node.kernel.output = Kernel.Output()
        if let failure = output.failure { node.failure = failure }
        // Most turns have no output, and unoptimised code is slow even with empty arrays.
        let reports: Int = output.events.count + output.healing.count + output.warnings.count + output.calls.count
        let writes: Int = output.jobs.count + output.settledDeletions.count + output.records.count
        if reports + writes + output.links.count + output.dials.count == 0 { return more }
        node.events += output.events
        node.healing += output.healing
        node.audits += output.audits.map(\.description)
        node.warnings += output.warnings
        let wasNoted = acceptJobs(output.jobs, of: node)
        node.calls += output.calls
        node.settledDeletions += output.settledDeletions
        if !output.records.isEmpty { write(output.records, on: node) }
        for link in output.links { send(link, from: node) }
        for dial in output.dials { connect(dial, from: node) }
        return more || wasNoted || !output.records.isEmpty || !output.links.isEmpty || !output.dials.isEmpty
    }

    /// Runs the jobs that every node has now and then, and keeps the others for the test.
    ///
    /// - Returns: whether the end of a job was reported to the kernel.
    private func acceptJobs(_ jobs: [StorageJob], of node: Node) -> Bool {
        var wasNoted = false
        for job in jobs {
            switch job.work {
            case .tidyDiscards:
                node.tidyings += 1
                continue
            case .noteApprovals(let approvals) where node.hasPromptDisk: node.approvals = approvals
            case .noteRoster(let roster) where node.savesRosterPromptly: node.roster = roster
            case .markDirectory(let level) where node.savesRosterPromptly: node.formatLevel = level
            default:
                node.jobs.append(job)
                continue
            }
            node.kernel.jobEnded(StorageOutcome(number: job.number, server: job.server, result: .success(.done)))
            wasNoted = true
        }
        return wasNoted
    }

    /// Checks that each server that needs periodic checks is on the lists for them. With many servers this would take
    /// too long.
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

    private func connect(_ dial: Kernel.Dial, from node: Node) {
        guard let target = nodes.first(where: { $0.address == dial.address }), target.isRunning,
            !cuts.contains([node.name, target.name]), !closedAddresses.contains(dial.address)
        else { return node.kernel.connectFailed(dial) }
        let near = node.kernel.connected(dial, as: speakers[target.name] ?? .anybody)
        let far = target.kernel.accepted(as: speakers[node.name] ?? .anybody)
        node.wires[near.id] = Wire(to: .node(target, far.id))
        target.wires[far.id] = Wire(to: .node(node, near.id))
    }

    func connect(_ client: TestClient, to node: Node, as speaker: Speaker = .anybody) {
        let link = node.kernel.accepted(as: speaker)
        client.link = link.id
        node.wires[link.id] = Wire(to: .client(client))
    }

    private func send(_ link: Link, from node: Node) {
        guard let wire = node.wires[link.id] else { return link.drain { _ in } }
        link.drain { wire.bytes.writeImmutableBuffer($0) }
        if wire.isStalled { node.kernel.socketHolds(wire.bytes.readableBytes, of: link) }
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
            // In order, as a connection delivers.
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
                if !olderNodes.isDisjoint(with: [node.name, target.name]) { removeFeatures(from: &bytes) }
                do { try target.kernel.receive(&bytes, on: link) } catch { Issue.record("\(error)") }
                #expect(bytes.readableBytes == 0, "a kernel left whole frames behind")
            }
        }
        return delivered
    }

    /// Clears the features of a hello, which is the first frame of a connection.
    private func removeFeatures(from bytes: inout ByteBuffer) {
        let start = bytes.readerIndex + FrameHeader.byteCount
        guard let type = bytes.getInteger(at: bytes.readerIndex + 4, as: UInt8.self).flatMap(FrameType.init),
            type == .hello || type == .welcome,
            var reader = bytes.getSlice(at: start, length: bytes.writerIndex - start).map({ WireReader($0) }),
            var hello = try? Hello(from: &reader)
        else { return }
        hello.features = olderFeatures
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
        node.kernel.closed(link, reason: "closed")
        if case .node(let target, let far) = wire.to {
            target.wires[far] = nil
            target.kernel.closed(far, reason: "closed")
        }
    }

    // MARK: Faults

    /// Kills a node: its connections are closed, and records that were not durable are lost.
    func kill(_ node: Node) {
        node.isRunning = false
        node.unsynced = []
        for link in node.wires.keys.sorted(by: { $0.rawValue < $1.rawValue }) { close(link, of: node) }
    }

    /// Ends a node as if its computer had lost power: the other nodes do not notice that their connections to it are
    /// gone.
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

    /// Has the socket of a node's connection take nothing, or everything again.
    func setStalled(_ isStalled: Bool, _ id: LinkID?, of node: Node) {
        guard let id, let link = node.kernel.links[id] else { return }
        node.wires[id]?.isStalled = isStalled
        if !isStalled { node.kernel.socketHolds(0, of: link) }
        settle()
    }

    /// Separates two nodes.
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

    /// The server of a cluster on a node.
    func server(_ cluster: String, on number: Int) -> HostedServer? {
        (try? ClusterName(cluster)).flatMap { self[number].kernel.servers[$0] }
    }

    /// The number of the node that leads a cluster.
    func leader(of cluster: String) -> Int? {
        nodes.indices.map { $0 + 1 }.first {
            self[$0].isRunning && server(cluster, on: $0)?.core.role == .leader
        }
    }
}
