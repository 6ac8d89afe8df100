import FlotillaConsensus
import FlotillaKernel
import FlotillaStorage
import FlotillaWire

/// Operator actions during the fault phase, and the checks that keep these actions from destroying a cluster's
/// majority.
extension World {
    /// Returns whether every cluster can survive the loss of a host's disk. A majority of each cluster's voters must be
    /// on other, intact disks, and no change of voters may be in progress. During such a change, a member that is not
    /// yet a voter may have the longest remaining log, and a candidate that counts that member as a voter cannot be
    /// elected without it.
    func mayLose(_ computer: Computer) -> Bool {
        guard hasStartedAll else { return false }
        let work = plan.options.clusters.indices.map { configurations(of: $0) }
        // Ignore `ClusterDeleter`'s clusters that do not exist yet.
        let doomed = clusterDeleter.names.map { checker.configurations(of: $0) }.filter { !$0.isEmpty }
        return (work + doomed).allSatisfy { known in
            Set(known.map { Set($0.voters.map(\.uid)) }).count == 1
                && known.allSatisfy { hasGoodMajority($0, without: computer.number) }
        }
    }

    /// Returns every configuration that a member of the cluster uses or may revert to, including members on nodes that
    /// are down. For an unknown cluster, returns an empty configuration, which has no majority and therefore prevents
    /// any disk loss.
    private func configurations(of cluster: Int) -> [ClusterConfiguration] {
        let known = checker.configurations(of: clusterNames[cluster])
        return known.isEmpty ? [ClusterConfiguration(members: [])] : known
    }

    /// Returns whether a majority of the voters is on intact disks, even if the promotable members on corrupted disks
    /// become voters first. They can be promoted, because a node may keep running on a disk from which it could not
    /// restart. The majority must also hold after a move in progress has finished.
    func hasGoodMajority(
        _ configuration: ClusterConfiguration, without lost: Int? = nil, plusDeadVoters: Int = 0
    ) -> Bool {
        hasGoodMajority(configuration, withoutAll: lost.map { [$0] } ?? [], plusDeadVoters: plusDeadVoters)
    }

    /// Returns whether a majority of the voters stays on intact disks if all hosts in `lost` fail permanently and
    /// `plusDeadVoters` unreachable voters are added.
    func hasGoodMajority(
        _ configuration: ClusterConfiguration, withoutAll lost: [Int], plusDeadVoters: Int = 0
    ) -> Bool {
        if let move = configuration.move {
            var moved = ClusterConfiguration(members: configuration.members.filter { $0.uid != move.old })
            for place in moved.members.indices
            where moved.members[place].uid == move.new && moved.members[place].role != .nonVoter {
                moved.members[place].role = .voter
            }
            guard hasGoodMajority(moved, withoutAll: lost, plusDeadVoters: plusDeadVoters) else { return false }
        }
        // During a move, the old and new member share one vote. Count only the old member here, because the
        // configuration with the new member was checked above.
        let voters = configuration.voters.filter { $0.uid != configuration.sharedSeat?.new }
        let promotable = configuration.members.filter { $0.role != .nonVoter && !$0.isVoter }
        let good = voters.count { isOnGoodDisk($0, without: lost) }
        let bad = promotable.count { !isOnGoodDisk($0, without: lost) }
        return good > (voters.count + bad + plusDeadVoters) / 2
    }

    private func isOnGoodDisk(_ member: Member, without lost: [Int]) -> Bool {
        computers.contains { computer in
            computer.name == member.id.node && !lost.contains(computer.number) && !computer.isCorrupted
                && computer.hosts(member.nodeID)
        }
    }

    /// Stops dropping, duplicating and reordering messages.
    func endChaos() {
        if network.settings.chaos != FrameChaos() {
            // Reset all connections so that nodes resend dropped messages. Nodes rely on TCP never losing data on a
            // connection that stays open.
            for left in computers { for right in computers { network.reset(left.number, right.number) } }
        }
        network.settings.chaos = FrameChaos()
    }

    func transfer(_ cluster: Int, to host: Int) -> String? {
        guard let leader = leader(of: cluster), let process = computers[leader.host].serving,
            let member = leader.server.core.configuration.members.first(where: { $0.id.node == computers[host].name })
        else { return nil }
        _ = process.act { $0.transferLeadership(of: leader.server, to: member.uid) }
        return "from n\(leader.host + 1)"
    }

    func stopServer(of cluster: Int, on host: Int) -> String? {
        guard let process = computers[host].serving,
            let server = servers(of: cluster).first(where: { $0.host == host })?.server
        else { return nil }
        let name = server.creation.clusterName
        guard let refused = process.act({ $0.stopServer(of: name) }) else { return nil }
        return refused.map { "refused by n\(host + 1): \($0.code)" } ?? "on n\(host + 1)"
    }

    /// Restarts a stopped member, retrying while the member is still stopping. Does nothing if a restart of its node
    /// has already started the member.
    func startServer(of cluster: Int, on host: Int) {
        guard let process = computers[host].serving,
            let server = process.kernel?.hostedServers.first(where: {
                $0.isStopped && $0.creation.clusterName.description == clusterNames[cluster]
            })
        else { return }
        let name = server.creation.clusterName
        let done = process.act { $0.startServer(of: name) }
        // Retry if the process is paused or the member is busy.
        guard done == nil || done??.code == .busy else { return }
        scheduler.after(20_000_000) { [self] in if isRunning { startServer(of: cluster, on: host) } }
    }

    func triggerElection(of cluster: Int, on host: Int) -> String? {
        guard let process = computers[host].serving,
            let server = servers(of: cluster).first(where: { $0.host == host })?.server
        else { return nil }
        _ = process.act { $0.triggerElection(of: server) }
        return ""
    }
}
// MARK: - Members

extension World {
    func addMember(to cluster: Int, on host: Int, _ role: MemberRole) -> String? {
        guard let leader = leader(of: cluster), let process = computers[leader.host].serving,
            !computers[host].isCorrupted
        else { return nil }
        // The node may already have a member of the cluster. Check that a majority stays on intact disks without that
        // member, because adding the member again in another role would take away its vote.
        var after = leader.server.core.configuration
        after.members.removeAll { $0.id.node == computers[host].name }
        guard hasGoodMajority(after) else { return nil }
        var role = role
        // A new voter counts towards the quorum immediately. If the cluster would lack a majority while that voter is
        // unreachable, add a non-voter that is promoted once it has caught up instead.
        if role == .voter, !hasGoodMajority(leader.server.core.configuration, plusDeadVoters: 1) {
            role = .promotable(target: .zero)
        }
        let name = leader.server.creation.clusterName
        return process.act { $0.addMember(to: name, on: computers[host].name, role: role) }.map { result in
            switch result {
            case .success(let added): "by n\(leader.host + 1) at \(added.index)"
            case .failure(let error): "refused by n\(leader.host + 1): \(error.code)"
            }
        }
    }

    /// Asks the leader to move a member to another node, unless that could cost the cluster its majority. Returns a
    /// description for the trace, or `nil` if no request was made.
    ///
    /// - Parameters:
    ///   - position: The index of the member to move, modulo the number of members.
    ///   - node: An index into the nodes that have no member and no corrupted disk, modulo their number.
    func moveMember(of cluster: Int, _ position: Int, to node: Int) -> String? {
        guard let (host, leader) = leader(of: cluster), let process = computers[host].serving else { return nil }
        var after = leader.core.configuration
        let free = computers.filter { computer in
            !computer.isCorrupted && !after.members.contains { $0.id.node == computer.name }
        }
        let old = after.members.remove(at: position % after.members.count)
        // Count the new member as a dead voter, because its disk may already have been lost without the leader knowing.
        guard !free.isEmpty, hasGoodMajority(after, plusDeadVoters: 1) else { return nil }
        let target = free[node % free.count].name
        return process.act { kernel in
            do throws(FlotillaError) {
                return "by n\(host + 1) at \(try kernel.moveMember(old.uid, to: target, by: leader).index)"
            } catch {
                return "refused by n\(host + 1): \(error.code)"
            }
        }
    }

    func removeMember(from cluster: Int, on host: Int) -> String? {
        guard let leader = leader(of: cluster), let process = computers[leader.host].serving,
            let member = leader.server.core.configuration.members.first(where: { $0.id.node == computers[host].name })
        else { return nil }
        var after = leader.server.core.configuration
        after.members.removeAll { $0.uid == member.uid }
        guard hasGoodMajority(after) else { return nil }
        let name = leader.server.creation.clusterName
        return process.act { $0.removeMember(member.id, from: name) }.map { result in
            switch result {
            case .success(let index): "by n\(leader.host + 1) at \(index)"
            case .failure(let error): "refused by n\(leader.host + 1): \(error.code)"
            }
        }
    }
}
