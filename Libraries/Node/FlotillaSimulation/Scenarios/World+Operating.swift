import FlotillaConsensus
import FlotillaKernel
import FlotillaStorage
import FlotillaWire

/// Operator actions that several scenarios share.
extension World {
    private static var week: UInt64 { 604_800_000_000_000 }

    /// Simulates one to five weeks passing by moving the clocks of all hosts forward together. Nodes that are off stay
    /// off.
    func letWeeksPass(_ random: inout Randomness) {
        note("weeks pass")
        let time = random.time(Self.week...5 * Self.week)
        for computer in computers { computer.sleep(for: time) }
        wait(1_500_000_000)
    }

    /// Cuts a node's power or kills its process, at random.
    func turnOff(_ host: Int, _ random: inout Randomness) {
        if random.chance(perMille: 500) { computers[host].losePower() } else { computers[host].kill("killed") }
    }

    /// Restarts a node that `turnOff` has stopped.
    func turnOn(_ host: Int, _ random: inout Randomness) {
        let pause = random.time(0...500_000_000)
        if computers[host].isPowered { computers[host].startSoon(after: pause) } else { computers[host].restorePower() }
    }

    /// Waits until the nodes on all of `hosts` have started and are serving requests.
    func serve(_ hosts: [Int]) -> Bool {
        let doServe = advance(for: Self.healLimit) { hosts.allSatisfy { self.computers[$0].serving != nil } }
        return reached("start: \(stateOfClusters)", doServe)
    }

    /// Introduces to the fleet the wiped nodes that started a member before they contacted a node that had kept its
    /// data. Such nodes form a separate fleet until an operator introduces them.
    func introduceUsedNewcomers(among nodes: [Int], _ scenarioClient: ScenarioClient) {
        func usedDisks(knownTo host: Int) -> Set<NodeID> {
            Set((computers[host].serving?.kernel?.roster.nodes ?? []).filter(\.isUsed).map(\.id))
        }
        for host in nodes where computers[host].wasWiped {
            let known = usedDisks(knownTo: host)
            let strangers = nodes.filter {
                !usedDisks(knownTo: $0).isEmpty && usedDisks(knownTo: $0).isDisjoint(with: known)
            }
            guard !known.isEmpty, let other = strangers.first else { continue }
            report.count("used nodes that an operator introduces")
            let meeting = ClientRequest.meetNode(
                computers[other].name, computers[other].address, timeoutMilliseconds: 5_000)
            _ = answer(to: meeting, of: host, by: scenarioClient)
        }
    }

    /// Runs `node rebuild` for each node that has restarted with a new data directory. In an established fleet, such a
    /// node gets no new members until then.
    func rebuildCandidates(among nodes: [Int], _ scenarioClient: ScenarioClient) {
        func isCandidate(_ host: Int) -> Bool {
            nodes.contains {
                computers[$0].serving?.kernel?.roster.candidates.contains(computers[host].lastNodeID) == true
            }
        }
        for host in nodes where isCandidate(host) {
            report.count("candidates that an operator rebuilds")
            _ = advance(for: Self.healLimit, every: 200_000_000) {
                _ = answer(to: .rebuildNode(computers[host].name), of: host, by: scenarioClient)
                return !isCandidate(host)
            }
        }
    }

    /// Approves the highest format level that any node uses, if other nodes cannot adopt that level automatically. The
    /// automatic upgrade is blocked if a node has lost its disk, and no other node still knows which format level that
    /// node supported.
    func finishBlockedUpgrade(at host: Int, _ scenarioClient: ScenarioClient) {
        let rows = computers[host].serving?.kernel?.roster.nodes ?? []
        guard let level = rows.map(\.level).max(),
            rows.contains(where: { $0.mark.mayHaveServers && $0.offeredLevel < level })
        else { return }
        report.count("format levels that need an approval")
        _ = answer(to: .fleet(.approveFormatLevel(level)), of: host, by: scenarioClient)
    }

    // MARK: Clusters

    /// Asks the current leader to delete a cluster, and retries until the deletion succeeds.
    func end(_ cluster: ClusterID, _ scenarioClient: ScenarioClient) -> Bool {
        var asked: UInt64?
        let isOver = advance(for: Self.healLimit) { [self] in
            if let asked {
                let response = scenarioClient.response(asked)
                if response == .done { return true }
                guard response != nil || scenarioClient.isOver(asked) else { return false }
            }
            guard let leader = leader(of: cluster) else { return asked != nil && servers(of: cluster).isEmpty }
            asked = scenarioClient.ask(
                .deleteCluster(leader.server.uid, timeoutMilliseconds: 5_000), of: leader.host)
            return false
        }
        return reached("end a cluster: \(state(of: cluster))", isOver)
    }

    /// Waits until no running node has a member of a deleted cluster, whether running, stopped or corrupted.
    func isGone(_ cluster: ClusterID) -> Bool {
        let isGone = advance(for: Self.healLimit) { self.hosts(of: cluster).isEmpty }
        return reached("let go of a deleted cluster on \(hosts(of: cluster)): \(state(of: cluster))", isGone)
    }

    /// Returns the names of the running nodes that have a member of the cluster, whether running, stopped or `lost`.
    func hosts(of cluster: ClusterID) -> [NodeName] {
        computers.filter { $0.serving?.kernel?.engine.hasAnything(of: cluster) ?? false }.map(\.name)
    }

    /// Asks a node to delete one member without removing it from its cluster's configuration.
    func delete(_ server: ServerUID, of name: ClusterName, on host: Int, _ scenarioClient: ScenarioClient) -> Bool {
        checker.departures.permit(server)
        let request = ClientRequest.fleet(.controlServer(name, server, .delete, timeoutMilliseconds: 5_000))
        let response = answer(to: request, of: host, by: scenarioClient)
        return reached("delete the server on n\(host + 1): \(said(response))", response == .done)
    }

    // MARK: Members

    /// Returns whether every cluster keeps a majority without these hosts. Clusters that already lack a majority are
    /// ignored.
    func canSpare(_ hosts: [Int]) -> Bool {
        computers.flatMap { $0.serving?.kernel?.hostedServers ?? [] }.allSatisfy { server in
            [server.core.configuration, server.core.committedConfiguration].allSatisfy {
                server.isCatalogue || server.core.isRemoved || !hasGoodMajority($0)
                    || hasGoodMajority($0, withoutAll: hosts)
            }
        }
    }

    /// Returns the clusters of the main workload that have a member on `host`.
    func clusters(on host: Int) -> [ClusterID] {
        plan.options.clusters.indices.compactMap { cluster in
            guard let leader = leader(of: cluster)?.server,
                leader.core.configuration.members.contains(where: { $0.id.node == computers[host].name })
            else { return nil }
            return leader.creation.clusterID
        }
    }

    /// Ensures that a cluster has a member on `host`. A member that belongs to an earlier disk of that node is removed
    /// first.
    func renew(_ cluster: ClusterID, on host: Int) -> Bool {
        let computer = computers[host]
        let isThere = advance(for: Self.healLimit) { [self] in
            guard let leader = leader(of: cluster), let process = computers[leader.host].serving,
                leader.server.core.membershipRefusal == nil
            else { return false }
            let name = leader.server.creation.clusterName
            guard let member = leader.server.core.configuration.members.first(where: { $0.id.node == computer.name })
            else {
                _ = process.act { $0.addMember(to: name, on: computer.name, role: .promotable(target: .zero)) }
                return false
            }
            if member.nodeID == computer.lastNodeID { return member.isVoter || member.role == .nonVoter }
            _ = process.act { $0.removeMember(member.id, from: name) }
            return false
        }
        return reached("have a new member on \(computer.name): \(state(of: cluster))", isThere)
    }
}
