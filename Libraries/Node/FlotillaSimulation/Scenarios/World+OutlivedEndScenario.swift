import FlotillaConsensus
import FlotillaKernel
import FlotillaWire

/// A scenario in which a member survives the deletion of its cluster.
extension World {
    /// Deletes a cluster on two of its three members, which go down before the third learns of the deletion. An
    /// operator then shrinks the cluster to the third member. When the other nodes return and report the deletion, the
    /// survivor must keep the commands that it has acknowledged since, even if it does not yet know its commit index.
    /// Finally, the other nodes rejoin, and the cluster is deleted on all nodes.
    func tryOutlivedEnd(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        let survivor = nodes[0]
        let others = [nodes[1], nodes[2]]
        let request = startRequest(&random, on: [survivor] + others)
        guard start(request, by: scenarioClient, at: survivor), lead(request.cluster, others[0]),
            takesCommands(request.cluster, from: scenarioClient),
            endWithout(survivor, request.cluster, scenarioClient, &random),
            done(.shrink, on: survivor, scenarioClient), takesCommands(request.cluster, from: scenarioClient)
        else { return false }
        let isStopped = random.chance(perMille: 250)
        if isStopped {
            guard done(.stop, on: survivor, scenarioClient) else { return false }
        } else {
            turnOff(survivor, &random)
        }
        for other in others { turnOn(other, &random) }
        guard serve(others) else { return false }
        if !isStopped { startSlowly(survivor, &random) }
        wait(random.time(2_000_000_000...5_000_000_000))
        if isStopped { guard done(.start, on: survivor, scenarioClient) else { return false } }
        guard takesCommands(request.cluster, from: scenarioClient) else { return false }
        for other in others { guard renew(request.cluster, on: other) else { return false } }
        let isWhole = advance(for: Self.healLimit) { self.areLevel(request.cluster) }
        guard reached("be three again: \(state(of: request.cluster))", isWhole) else { return false }
        return end(request.cluster, scenarioClient) && isGone(request.cluster)
    }

    /// Deletes a cluster while `survivor` is partitioned from the other two members, and turns off the other two nodes
    /// once they have deleted their members.
    private func endWithout(
        _ survivor: Int, _ cluster: ClusterID, _ scenarioClient: ScenarioClient, _ random: inout Randomness
    ) -> Bool {
        let isLevel = advance(for: Self.healLimit) { self.areLevel(cluster) }
        guard reached("be level: \(state(of: cluster))", isLevel),
            let last = servers(of: cluster).first(where: { $0.host == survivor })?.server.core.lastIndex
        else { return false }
        let others = servers(of: cluster).map(\.host).filter { $0 != survivor }
        cut(survivor, from: others)
        // Drop the messages in flight, which would otherwise arrive after the partition heals.
        for other in others { network.reset(survivor, other) }
        for _ in 0..<random.number(0...5) { guard takesCommands(cluster, from: scenarioClient) else { return false } }
        guard end(cluster, scenarioClient) else { return false }
        let isOver = advance(for: Self.healLimit) { self.hosts(of: cluster) == [self.computers[survivor].name] }
        // Wait until the deletion is durable. Otherwise a member could reappear after the restart and replay its log up
        // to the deletion entry.
        wait(1_000_000_000)
        for other in others { turnOff(other, &random) }
        join(survivor, with: others)
        // Tell the checker to discard the entries that the other two members committed during the partition. A shrink
        // is allowed to lose them.
        checker.goesOn(cluster, through: last)
        ledger.copies(scenarioName.description, to: scenarioName.description, through: last)
        return reached("be gone from two of three nodes: \(hosts(of: cluster))", isOver)
    }

    /// Starts a node with a stalled disk, so that its member takes a while to become leader. Meanwhile, the other nodes
    /// report the cluster's deletion to this node.
    private func startSlowly(_ host: Int, _ random: inout Randomness) {
        turnOn(host, &random)
        _ = advance(for: Self.healLimit, every: 0) { self.computers[host].serving != nil }
        computers[host].disk.stall(until: scheduler.now + 1_300_000_000)
    }
}
