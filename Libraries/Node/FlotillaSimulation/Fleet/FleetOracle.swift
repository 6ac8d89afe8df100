import FlotillaConsensus
import FlotillaKernel
import FlotillaStorage
import FlotillaWire

/// Checks the healing decisions of leaders against `FleetTruth`, the simulator's own record of hosts, links and
/// resource use.
final class FleetOracle {
    private unowned let world: World
    let truth: FleetTruth
    private let deadAfter: UInt64
    private let stableAfter: UInt64
    /// The latest configuration that a leader of each cluster has had.
    private(set) var configurations: [ClusterID: ClusterConfiguration] = [:]
    /// The new members that were placed on a node that had to use its reserved memory or disk space. Each member maps
    /// to the number of another host that had enough free capacity for the member.
    private var misplaced: [ServerUID: Int] = [:]
    /// The destinations of optional moves that were too full for such a move when the move began.
    private var tooFull: Set<ServerUID> = []
    /// When each node last had a member of each cluster. A leader may avoid a node for a while after it has cancelled a
    /// copy to that node.
    private var lastHosted: [ServerID: UInt64] = [:]
    private var fleet: FleetID?

    init(_ world: World, _ truth: FleetTruth) {
        self.world = world
        self.truth = truth
        deadAfter = world.plan.options.kernelConfiguration.replaceAfter?.wholeNanoseconds ?? .max
        stableAfter = world.plan.options.kernelConfiguration.stableAfter.wholeNanoseconds
    }

    // MARK: Moves

    /// Checks that a leader moves a member only for a valid reason, and avoids nodes that are low on capacity. Called
    /// when the leader's term or configuration has changed.
    ///
    /// - Parameter move: The automatic move that the leader has just begun, if any.
    func check(leader server: HostedServer, began move: ClusterConfiguration.Move?) throws(Violation) {
        let (cluster, members) = (server.creation.clusterID, server.core.configuration)
        for member in configurations.updateValue(members, forKey: cluster)?.members ?? [] {
            lastHosted[member.id] = world.scheduler.now
        }
        for voter in members.voters {
            guard let better = misplaced[voter.uid] else { continue }
            throw Violation(.justifiedMove, "\(voter.id) uses the reserve of its node, but n\(better + 1) had capacity")
        }
        for voter in members.voters where tooFull.remove(voter.uid) != nil {
            guard let host = truth.host(of: voter), truth.exceedsShareOfOptionalMoves(host, with: cluster) else {
                continue
            }
            throw Violation(.sparedClusters, "an optional move to \(voter.id) fills its node to more than 80%")
        }
        guard let move, let old = members.member(move.old), let new = members.member(move.new) else { return }
        let crowding = world.crowding(of: members.removing(old.uid))
        let wasSilent = members.voters.contains {
            truth.longestSilence($0.nodeID, old.nodeID) + FleetTruth.second >= deadAfter
        }
        guard
            wasSilent || truth.replacedDisks.contains(old.nodeID)
                || crowding < world.crowding(of: members.removing(new.uid))
        else { throw Violation(.justifiedMove, "\(old.id) is evacuated, but all voters have reached its node lately") }
        guard let target = truth.host(of: new) else { return }
        if !wasSilent, !truth.replacedDisks.contains(old.nodeID),
            truth.exceedsShareOfOptionalMoves(target, with: cluster)
        {
            tooFull.insert(new.uid)
        }
        guard truth.needsReserve(target, for: cluster) else { return }
        misplaced[new.uid] = freeHosts(for: server).first { host in
            let id = ServerID(cluster: server.creation.clusterName, node: world.computers[host].name)
            let others = members.removing(old.uid).removing(new.uid)
            return lastHosted[id].map { $0 + 11 * stableAfter < world.scheduler.now } ?? true
                && neighbours(of: host, in: others) <= neighbours(of: target, in: others)
        }
    }

    /// Returns the hosts to which the leader's node has been connected long enough to have noticed, including the
    /// leader's own host.
    func hostsInReach(of leader: HostedServer) -> [Int] {
        guard let own = leader.core.configuration.member(leader.uid)?.nodeID else { return [] }
        return truth.running.filter { truth.timeLinked(own, world.computers[$0].lastNodeID) >= FleetTruth.noticeTime }
    }

    /// Returns the reachable hosts that have no member of the leader's cluster and clearly have the capacity for one.
    func freeHosts(for leader: HostedServer) -> [Int] {
        hostsInReach(of: leader).filter { host in
            !leader.core.configuration.members.contains { $0.id.node == world.computers[host].name }
                && truth.hasAmpleCapacity(host, for: leader.creation.clusterID)
        }
    }

    /// Returns the number of members of a configuration that are in the same zone as `host`.
    func neighbours(of host: Int, in members: ClusterConfiguration) -> Int {
        world.computers.count { other in
            other.zone == world.computers[host].zone && members.members.contains { $0.id.node == other.name }
        }
    }

    // MARK: Reports and identities

    /// Checks that all running nodes belong to one fleet, and that leaders report under-replication correctly. Call
    /// this immediately after `FleetTruth.sample`.
    func checkNodes() throws(Violation) {
        for host in truth.hosts {
            guard let kernel = world.computers[host].serving?.kernel else { continue }
            fleet = fleet ?? kernel.roster.fleets.first
            guard kernel.roster.fleets.allSatisfy({ $0 == fleet }) else {
                throw Violation(.oneFleet, "\(kernel.name) has founded a second fleet")
            }
            for server in kernel.hostedServers where server.core.readyToServe && !server.isCatalogue {
                try check(shortage: kernel.shortage(of: server), of: server, on: host)
            }
        }
    }

    private func check(shortage: String?, of leader: HostedServer, on host: Int) throws(Violation) {
        let members = leader.core.configuration
        let missed = members.voters.count { truth.silence(of: $0.nodeID, at: host) > deadAfter + FleetTruth.noticeTime }
        guard let shortage else {
            guard members.voters.count - missed < members.wantedVoters else { return }
            throw Violation(.trueShortage, "\(leader.creation.id) has long lacked a voter, and does not report it")
        }
        let reached = hostsInReach(of: leader)
        guard members.seats >= members.wantedVoters,
            members.voters.allSatisfy({ truth.host(of: $0).map(reached.contains) == true })
        else { return }
        throw Violation(.trueShortage, "\(leader.creation.id) is complete, but reports: \(shortage)")
    }
}
