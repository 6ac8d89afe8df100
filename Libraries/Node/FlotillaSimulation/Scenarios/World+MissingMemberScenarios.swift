import FlotillaConsensus
import FlotillaKernel
import FlotillaStorage
import FlotillaWire

/// Scenarios in which a cluster must add or replace a member.
extension World {
    /// Corrupts an entry of a single-member cluster, and then adds a second member, so that the leader first reads the
    /// entry when it replicates it. The cluster must keep accepting commands and finish adding the member.
    func trySecondMember(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        let (first, second) = (nodes[0], nodes[1])
        let request = startRequest(&random, on: [first])
        let cluster = request.cluster
        guard start(request, by: scenarioClient, at: first),
            fill(plan.options.logFilesBehind + 2, of: cluster, from: scenarioClient),
            let server = leader(of: cluster)?.server
        else { return false }
        computers[first].isCorrupted = true
        let directory = SegmentFormat.directory(of: server.uid, in: "/data/servers")
        if computers[first].disk.corruptSegment(in: directory, using: &random) {
            report.count("only voters with damage")
        }
        guard renew(cluster, on: second), takesCommands(cluster, from: scenarioClient), end(cluster, scenarioClient),
            isGone(cluster)
        else { return false }
        computers[first].isCorrupted = false
        return true
    }

    /// Starts a cluster while one node is down, and deletes another member. The member that starts late learns of that
    /// deletion before it hears from the remaining member. The cluster must still reach three voters. It must also
    /// replace a member that is deleted while the leader cannot reach that member's node.
    func tryLateMember(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        let (whole, deleted, late) = (nodes[0], nodes[1], nodes[2])
        let request = startRequest(&random, on: [whole, deleted, late])
        let cluster = request.cluster
        checker.departures.permit(cluster)
        computers[late].kill("killed")
        guard start(request, by: scenarioClient, at: whole), takesCommands(cluster, from: scenarioClient),
            done(.delete, on: deleted, scenarioClient)
        else { return false }
        wait(random.time(1_000_000_000...3_000_000_000))
        turnOn(late, &random)
        _ = advance(for: Self.healLimit, every: 0) { self.servers(of: cluster).contains { $0.host == late } }
        cut(late, from: [whole])
        wait(random.time(0...4_000_000_000))
        join(late, with: [whole])
        guard hasThreeVoters(cluster), lead(cluster, whole) else { return false }
        cut(whole, from: [deleted])
        let isDeleted = done(.delete, on: deleted, scenarioClient)
        wait(random.time(0...2_000_000_000))
        network.reset(whole, deleted)
        join(whole, with: [deleted])
        return isDeleted && hasThreeVoters(cluster) && end(cluster, scenarioClient) && isGone(cluster)
    }

    /// Restarts a node with an empty disk, after which the leader must replace the node's member. The replacement is
    /// automatic if automatic rebuilds are enabled and no other node was wiped. Otherwise the leader must wait until an
    /// operator runs `node rebuild`.
    func tryEmptyNode(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        guard let host = nodes.first(where: { canSpare([$0]) }) else { return true }
        let others = Array(nodes.filter { $0 != host }.prefix(2))
        let request = startRequest(&random, on: others + [host])
        let cluster = request.cluster
        guard start(request, by: scenarioClient, at: others[0]), takesCommands(cluster, from: scenarioClient),
            hasThreeVoters(cluster)
        else { return false }
        let isAutomatic = plan.options.rebuildMilliseconds != nil && !computers.contains(where: \.wasWiped)
        replaceDisk(of: host, &random)
        guard reached("connect all nodes", advance(for: Self.healLimit) { self.areConnected(nodes) }) else {
            return false
        }
        if plan.options.rebuildMilliseconds == nil,
            advance(for: 3_000_000_000, until: { self.hosts(of: cluster).count > 2 })
        {
            fail(.recovery, "the member on an empty node is replaced though no operator has asked for it")
        }
        guard isAutomatic || rebuild(host, at: random.pick(others), restarting: others, scenarioClient, &random) else {
            return false
        }
        guard hasThreeVoters(cluster), clusters(on: host).allSatisfy({ renew($0, on: host) }) else { return false }
        return end(cluster, scenarioClient) && isGone(cluster)
    }

    /// Asks `node` to rebuild `host`, as `flotilla node rebuild` does, and restarts some of `others` immediately after
    /// the response. The rebuild must still take effect.
    private func rebuild(
        _ host: Int, at node: Int, restarting others: [Int], _ scenarioClient: ScenarioClient,
        _ random: inout Randomness
    ) -> Bool {
        let response = answer(to: .rebuildNode(computers[host].name), of: node, by: scenarioClient)
        guard reached("rebuild n\(host + 1): \(said(response))", response == .done) else { return false }
        let restarted = others.filter { _ in random.chance(perMille: 500) }
        for other in restarted { turnOff(other, &random) }
        for other in restarted { turnOn(other, &random) }
        return serve(others)
    }

    /// Waits until a cluster has three running members, each of which knows that all three are voters.
    private func hasThreeVoters(_ cluster: ClusterID) -> Bool {
        let isWhole = advance(for: Self.healLimit) { [self] in
            let members = servers(of: cluster).map(\.server)
            return members.count == 3
                && members.allSatisfy { one in members.allSatisfy { one.core.committedConfiguration.isVoter($0.uid) } }
        }
        return reached("have three voters: \(state(of: cluster))", isWhole)
    }
}
