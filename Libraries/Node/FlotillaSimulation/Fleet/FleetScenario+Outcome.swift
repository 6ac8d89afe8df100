import FlotillaConsensus
import FlotillaKernel
import FlotillaStorage
import FlotillaWire

/// Checks that the fleet has healed once the temporary faults have ended.
extension FleetScenario {
    func checkOutcome() -> Bool {
        // The fleet counts as stable once no leader or configuration has changed for `quietTime`. If a network
        // partition remains, wait more than a minute, because a failed leadership transfer is retried after a minute.
        let quietTime = (truth.hosts.allSatisfy(truth.isWellConnected) ? 14 : 65) * FleetTruth.second
        var last = (changes: -1, at: world.scheduler.now)
        let isAtRest = world.advance(for: 400 * FleetTruth.second, every: FleetTruth.second) {
            if world.checker.healing.changes != last.changes {
                last = (world.checker.healing.changes, world.scheduler.now)
            }
            return world.scheduler.now >= last.at + quietTime && defect == nil
        }
        guard isAtRest else {
            world.fail(defect ?? Violation(.healing, "members or leaders never stop changing"))
            return false
        }
        guard clustersAndCatalogue.allSatisfy(hasQuorum) else { return true }
        for host in truth.running where mustBeReady(host) && !world.becomesReady(host, client) {
            world.fail(.oneFleet, "it is not possible to \(world.failedStep)")
        }
        return true
    }

    private var defect: Violation? {
        for cluster in clustersAndCatalogue {
            guard let text = defect(of: cluster) else { continue }
            let name = world.servers(of: cluster).first?.server.creation.id.name ?? ""
            return Violation(.healing, "\(name) \(text): \(world.state(of: cluster))")
        }
        return truth.running.filter(truth.isWellConnected).lazy.compactMap(leftover).first
    }

    /// Whether a majority of a cluster's voters runs on hosts that no partition affects.
    private func hasQuorum(_ cluster: ClusterID) -> Bool {
        let members = oracle.configurations[cluster] ?? ClusterConfiguration(members: [])
        let able = members.voters.filter { truth.host(of: $0).map(truth.isWellConnected) == true }
        return members.isBacked(by: able.map(\.uid).contains)
    }

    private func defect(of cluster: ClusterID) -> String? {
        guard let leader = world.leader(of: cluster)?.server, leader.core.readyToServe else {
            return hasQuorum(cluster) ? "has no leader" : nil
        }
        let members = leader.core.configuration
        guard members.move == nil else { return "neither finishes nor cancels a move" }
        if world.servers(of: cluster).contains(where: { $1.failure != nil && members.member($1.uid) != nil }) {
            return "has a halted member"
        }
        guard members.isManaged else { return nil }
        let (reached, free) = (oracle.hostsInReach(of: leader), oracle.freeHosts(for: leader))
        let wanted = leader.isCatalogue ? catalogueSize(on: reached) : members.wantedVoters
        if members.members.count > wanted { return "has more than \(wanted) members" }
        if members.members.count < wanted, let host = free.first { return "does not grow onto n\(host + 1)" }
        if members.members.count > max(2, members.voters.count) { return "keeps a learner" }
        for member in members.members where truth.host(of: member).map(reached.contains) != true {
            let others = members.removing(member.uid)
            let crowding = world.crowding(of: members) - world.crowding(of: others)
            let rebuilt = reached.filter {
                world.computers[$0].name == member.id.node && truth.hasAmpleCapacity($0, for: cluster)
            }
            if let host = (free + rebuilt).first(where: { oracle.neighbours(of: $0, in: others) <= crowding }) {
                return "keeps \(member.id), although n\(host + 1) could take its place"
            }
        }
        return nil
    }

    /// Returns the expected number of catalogue voters on these hosts. That is five, or three if there are fewer than
    /// five hosts or if one of three zones would have to hold a majority of the five.
    private func catalogueSize(on hosts: [Int]) -> Int {
        let zones = Dictionary(grouping: hosts) { world.computers[$0].zone }.values.map(\.count).sorted()
        return hosts.count >= 5 && (zones.count < 3 || zones[1] >= 2) ? 5 : 3
    }

    /// Returns a violation if a member on the host has not learnt of its removal or of its cluster's deletion.
    private func leftover(on host: Int) -> Violation? {
        let servers = world.computers[host].serving?.kernel?.hostedServers ?? []
        for server in servers where !server.isCatalogue && !excluded.contains(server.uid) {
            let (id, cluster) = (server.creation.id, server.creation.clusterID)
            if truth.running.contains(where: { world.computers[$0].serving?.kernel?.remembersEnd(of: cluster) == true })
            {
                return Violation(.ownHistory, "\(id) outlives the deletion of its cluster")
            }
            guard let leader = world.leader(of: cluster)?.server, leader.core.readyToServe,
                leader.core.configuration.member(server.uid) == nil, server.core.hasBeenMember, !server.core.isRemoved
            else { continue }
            return Violation(.ownHistory, "\(id) does not learn of its removal: \(world.state(of: cluster))")
        }
        return nil
    }

    /// Returns whether a host's node is expected to become ready. The host must reach all other hosts, and each member
    /// assigned to its name must either be a voter on the host's current disk or clearly fit on the host.
    private func mustBeReady(_ host: Int) -> Bool {
        truth.isWellConnected(host)
            && clusters.allSatisfy { cluster in
                let member = oracle.configurations[cluster]?.members.first { $0.id.node == world.computers[host].name }
                return member.map {
                    $0.isVoter && truth.host(of: $0) == host || truth.hasAmpleCapacity(host, for: cluster)
                }
                    ?? true
            }
    }
}
