import FlotillaConsensus
import FlotillaKernel
import FlotillaStorage
import FlotillaWire

/// Faults of hosts and network links, and operator actions on clusters.
extension FleetScenario {
    /// Injects one fault into the fleet.
    ///
    /// - Returns: Whether the fault was possible in the current state of the fleet.
    func inject(_ fault: FleetFault) -> Bool {
        switch fault {
        case .outage: return pick(truth.running).map(interrupt) != nil
        case .lostHost: return dispensableHost().map(lose) != nil
        case .addedHost: return !truth.running.isEmpty && addHost(peers: truth.hosts)
        case .replacedHost:
            guard let host = dispensableHost() else { return false }
            lose(host)
            world.wait(random.pick([0, 0, 15]) * FleetTruth.second)
            return addHost(peers: truth.hosts, zone: world.computers[host].zone)
        case .replacedDisk: return replaceDisk()
        case .unmountedDisk: return unmountDisk()
        case .emptySeeds: return emptySeeds()
        case .partialPartition: return partition(lasts: false)
        case .lastingPartition: return partition(lasts: true)
        case .move: return pick(truth.hosts).flatMap(moveMember) != nil
        case .shrink: return random.shuffled(clusters).prefix(2).count(where: shrink) > 0
        case .deletion: return deleteCluster()
        }
    }

    func pick<Value>(_ values: [Value]) -> Value? { values.isEmpty ? nil : random.pick(values) }

    // MARK: Hosts and links

    private func interrupt(_ host: Int) {
        world.turnOff(host, &random)
        endLater { [computer = world.computers[host]] in
            computer.restorePower()
            computer.start()
        }
    }

    private func lose(_ host: Int) {
        world.turnOff(host, &random)
        truth.hosts.removeAll { $0 == host }
    }

    /// The running hosts that have been in contact with another host for a while.
    var establishedHosts: [Int] {
        let disks = truth.running.map { world.computers[$0].lastNodeID }
        return zip(truth.running, disks).filter { _, disk in
            disks.contains { $0 != disk && truth.timeLinked($0, disk) >= FleetTruth.noticeTime }
        }.map(\.0)
    }

    /// Waits up to 20 seconds for a host whose permanent loss would leave every cluster with a majority of its voters,
    /// and returns such a host. The oldest host is chosen more often.
    func dispensableHost() -> Int? {
        var hosts: [Int] = []
        _ = world.advance(for: 20 * FleetTruth.second, every: FleetTruth.second) {
            hosts = establishedHosts.filter { host in
                clustersAndCatalogue.allSatisfy { cluster in
                    guard let core = world.leader(of: cluster)?.server.core, core.membershipRefusal == nil else {
                        return false
                    }
                    let left = core.configuration.voters.filter { truth.host(of: $0) ?? host != host }
                    return core.configuration.isBacked(by: left.map(\.uid).contains)
                }
            }
            return !hosts.isEmpty
        }
        return pick(hosts + hosts.prefix(1))
    }

    /// Partitions a host either from one other host, or from all other hosts except one.
    private func partition(lasts: Bool) -> Bool {
        let hosts = random.shuffled(establishedHosts)
        guard hosts.count >= 3, truth.hosts.allSatisfy(truth.isWellConnected) else { return false }
        let others = random.pick([[hosts[1]], Array(hosts.dropFirst(2))])
        world.cut(hosts[0], from: others)
        world.note("n\(hosts[0] + 1) is cut off from \(others.map { "n\($0 + 1)" })")
        if !lasts { endLater { [unowned world] in world.join(hosts[0], with: others) } }
        return true
    }

    // MARK: Operators

    /// Asks a leader to move one of its members to a host.
    ///
    /// - Returns: the new member, if the leader has accepted the request.
    func moveMember(to target: Int) -> Member? {
        let name = world.computers[target].name
        let leaders = clusters.compactMap { world.leader(of: $0) }.filter {
            !$0.server.core.configuration.members.contains { $0.id.node == name }
        }
        guard let (host, leader) = pick(leaders) else { return nil }
        let old = random.pick(leader.core.configuration.members)
        // The leader may legitimately reject the move, for example because the target node lacks memory.
        guard
            let new = world.computers[host].serving?.act({ try? $0.moveMember(old.uid, to: name, by: leader) })??.server
        else { return nil }
        world.checker.healing.permitMove(to: new)
        return leader.core.configuration.member(new)
    }

    /// Shrinks a cluster to one of its members, deletes the other members, and then resizes the cluster to its former
    /// number of voters.
    private func shrink(_ cluster: ClusterID) -> Bool {
        guard let leader = world.leader(of: cluster)?.server else { return false }
        let (name, members, last) = (leader.creation.clusterName, leader.core.configuration, leader.core.lastIndex)
        var servers = random.shuffled(world.servers(of: cluster).filter { members.isVoter($0.server.uid) })
        // If the surviving member rejects the shrink, the fault is skipped and not counted.
        guard members.move == nil, servers.count == members.members.count, servers.allSatisfy({ $1.applied == last }),
            let (host, survivor) = servers.popLast(),
            world.computers[host].serving?.act({ (try? $0.shrink(name)) != nil }) == true
        else { return false }
        world.checker.goesOn(cluster, through: last)
        excluded.formUnion(world.checker.healing.everMembers[cluster, default: []].subtracting([survivor.uid]))
        for (other, server) in servers {
            world.checker.departures.permit(server.uid)
            // Ignore a failed deletion. A member that cannot be deleted now is quarantined when the surviving member
            // reports the shrink.
            world.computers[other].serving?.act { try? $0.deleteServer(of: name) }
        }
        world.wait(FleetTruth.second)
        return manage(cluster, voters: members.wantedVoters)
    }

    /// Deletes a cluster while the node of a follower is down.
    private func deleteCluster() -> Bool {
        guard clusters.count > 1, let cluster = pick(clusters), let (own, leader) = world.leader(of: cluster) else {
            return false
        }
        let voters = leader.core.configuration.voters
        let hosts = voters.compactMap(truth.host).filter { truth.running.contains($0) && truth.isWellConnected($0) }
        guard hosts.count == voters.count, leader.core.configuration.seats >= 3 else { return false }
        interrupt(random.pick(hosts.filter { $0 != own }))
        clusters.removeAll { $0 == cluster }
        if !world.end(cluster, client) { world.fail(.liveness, "it is not possible to \(world.failedStep)") }
        return true
    }
}
