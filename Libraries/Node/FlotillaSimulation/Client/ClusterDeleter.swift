import FlotillaConsensus
import FlotillaKernel
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Starts clusters that no client uses, and deletes them while faults are being injected. Once a deletion has begun,
/// the cluster must eventually disappear from every node.
final class ClusterDeleter: ClientConnectionOwner {
    /// A cluster that is started only in order to be deleted.
    private struct Doomed {
        var name: ClusterName
        /// Whether a leader has appended the entry that deletes the cluster.
        var isEnding = false
        /// The number of further clusters that have been started under the same name.
        var successors = 0
    }

    private unowned let world: World
    /// A separate random stream, so that this client's draws do not change the rest of the simulation.
    private var random: Randomness
    /// The random stream that decides when a cluster name is reused, and which members the new cluster gets.
    private var luck: Randomness
    private var reusesNames = false
    private var doomed: [Doomed] = []
    private var connections: [ClientConnection] = []
    /// The members on which an election has already been triggered.
    private var triggered: Set<ServerUID> = []

    init(world: World) {
        self.world = world
        random = .of("demolisher", seed: world.plan.seed)
        luck = .of("names used again", seed: world.plan.seed)
    }

    static let host = SimulatedNetwork.clientsStart + 98

    /// The names of the clusters that this client has started.
    var names: [String] { doomed.map(\.name.description) }

    /// Schedules the creation and deletion of clusters during the fault phase, in one simulation out of four. Does
    /// nothing if the plan has no faults.
    func plan() {
        guard random.chance(perMille: 250), !world.plan.faults.isEmpty else { return }
        for _ in 0..<random.number(1...3) {
            world.scheduler.after(random.time(0...world.plan.options.activeNanoseconds / 2)) { [self] in start() }
        }
        // Reuse the names of deleted clusters only if the plan destroys or corrupts no disk. To the simulator, a reused
        // name looks like a membership change, after which the simulator must not destroy a disk.
        reusesNames = !losesDisks && luck.chance(perMille: 600)
        let pause = random.pick([100_000_000, 700_000_000, 3_000_000_000] as [UInt64])
        deletionInterval(pause)
    }

    private func deletionInterval(_ pause: UInt64) {
        world.scheduler.after(random.time(1...pause)) { [self] in
            guard world.isRunning else { return }
            if random.chance(perMille: 500) { beginDeletion() }
            deletionInterval(pause)
        }
    }

    private var losesDisks: Bool {
        world.plan.faults.contains { planned in
            switch planned.fault {
            case .wipe, .rot: true
            default: false
            }
        }
    }

    private func start() {
        guard world.isRunning else { return }
        // A word followed by a number is always a valid name.
        let name = try! ClusterName("doomed\(doomed.count)")
        doomed.append(Doomed(name: name))
        start(name, settings: "", using: &random)
    }

    /// Starts a new cluster with the name of a cluster that is being deleted, after a random delay of up to five
    /// seconds.
    private func useAgain(_ position: Int) {
        guard reusesNames, doomed[position].successors < 3 else { return }
        doomed[position].successors += 1
        let settings = "\(doomed[position].successors)"
        world.scheduler.after(luck.time(0...luck.pick([1_000_000, 200_000_000, 5_000_000_000]))) { [self] in
            guard world.isRunning, world.progress < 1_000 else { return }
            world.report.count("name used again")
            doomed[position].isEnding = false
            start(doomed[position].name, settings: settings, using: &luck)
        }
    }

    private func start(_ name: ClusterName, settings: String, using random: inout Randomness) {
        var members = Array(world.computers.indices)
        let size = min(members.count, random.pick([1, 2, 3, 3, 3, 5]))
        while members.count > size { members.remove(at: random.number(0...(members.count - 1))) }
        let request = ClientRequest.startCluster(
            ClientRequest.StartCluster(
                cluster: ClusterID(high: random.bits(), low: random.bits() | 1), name: name, machine: "counter",
                machineConfiguration: ByteBuffer(string: settings), nodes: members.map { world.computers[$0].name },
                timeoutMilliseconds: 2_000))
        let connection = ClientConnection(from: Self.host, to: random.pick(members), owner: self, world: world)
        connections.append(connection)
        connection.send { buffer in
            buffer.writeFrame(request.frameType, correlation: 1) { request.encodeBody(into: &$0) }
        }
    }

    /// Asks the leader of each cluster to delete the cluster. Earlier requests are repeated, because the deletion entry
    /// may have been lost.
    private func beginDeletion() {
        for position in doomed.indices {
            let name = doomed[position].name
            guard let leader = world.leader(ofClusterNamed: name.description),
                let process = world.computers[leader.host].serving,
                case .success? = process.act({ $0.deleteCluster(named: name) })
            else { continue }
            guard !doomed[position].isEnding else { continue }
            world.report.count("cluster deleted")
            doomed[position].isEnding = true
            useAgain(position)
        }
    }

    /// Deletes the remaining clusters. A cluster may lack the majority that a deletion needs if it was started on a
    /// corrupted disk, or if a disk was wiped before the cluster became known.
    ///
    /// - Returns: Whether every cluster that can be deleted has been deleted.
    func finish() -> Bool {
        beginDeletion()
        triggerFirstElections()
        return names.allSatisfy { name in
            world.servers(ofClusterNamed: name).allSatisfy { host, server in
                world.computers[host].isCorrupted
                    || !world.hasGoodMajority(server.core.configuration, withoutAll: hostsThatGaveUp(on: server))
            }
        }
    }

    /// Triggers the first election of each cluster that is still waiting for the check that its name is unique. After
    /// its start request has finished, a new cluster waits while too many nodes are unreachable. Nodes that have lost
    /// their disks stay unreachable, so an operator has to intervene.
    private func triggerFirstElections() {
        guard world.computers.contains(where: { $0.wasWiped || $0.isRefusing }) else { return }
        for (host, server) in names.flatMap(world.servers(ofClusterNamed:)) where server.core.isAtGate {
            guard triggered.insert(server.uid).inserted else { continue }
            _ = world.computers[host].serving?.act { $0.triggerElection(of: server) }
        }
    }

    /// Returns the hosts that deleted their members because the start of `server`'s cluster was abandoned. A member
    /// that had already voted is not deleted, because a leader may depend on it.
    private func hostsThatGaveUp(on server: HostedServer) -> [Int] {
        guard server.core.term > .zero, world.checker.lastCommitted(of: server.creation.clusterID) == .zero else {
            return []
        }
        return world.computers.indices.filter { host in
            server.core.configuration.members.contains {
                world.computers[host].serving?.kernel?.wasHosted($0.uid) == true
            }
        }
    }

    /// A description of the members that have not been deleted yet.
    var remains: String {
        names.flatMap { name in
            world.servers(ofClusterNamed: name).map { "\n  \(name) on n\($0.host + 1): \($0.server.core)" }
        }.joined()
    }

    func received(_ type: FrameType, correlation: UInt64, body: ByteBuffer, on connection: ClientConnection) {
        connection.close()
    }

    func ended(_ connection: ClientConnection) { connections.removeAll { $0 === connection } }
}
