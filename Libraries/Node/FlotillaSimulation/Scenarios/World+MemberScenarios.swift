import FlotillaConsensus
import FlotillaKernel
import FlotillaWire
import NIOCore

/// Scenarios with members that never start, and with cluster starts that are abandoned.
extension World {
    /// Adds a voter on a node that rejects the new member. The cluster must keep accepting commands without that voter.
    func tryRefusedVoter(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        let (home, other) = (nodes[0], nodes[1])
        let name = scenarioName
        let isStopped = random.chance(perMille: 500)
        let request = startRequest(&random, on: isStopped ? [home, other] : [home])
        guard start(request, by: scenarioClient, at: home) else { return false }
        if isStopped {
            // Remove the node's member from the cluster and stop it without deleting it. This leftover member makes the
            // node reject the new member that is added later.
            guard removeScenarioMember(on: other, from: request.cluster) else { return false }
            let isStopped = advance(for: Self.healLimit) { self.stop(name, on: other) }
            guard reached("stop n\(other + 1)", isStopped) else { return false }
        } else {
            let duplicate = startRequest(&random, settings: "another", on: [other])
            guard start(duplicate, by: scenarioClient, at: other) else { return false }
        }
        wait(random.time(0...2_000_000_000))
        guard let leader = leader(of: request.cluster) else { return false }
        let change = MemberChange.add(on: computers[other].name, .voter)
        _ = scenarioClient.ask(
            .changeMembers(leader.server.uid, change, waits: true, timeoutMilliseconds: 3_000), of: leader.host)
        // Wait long enough for the leader to check that it still has a quorum, because a missing voter has no visible
        // effect before then.
        wait(5_000_000_000)
        return takesCommands(request.cluster, from: scenarioClient)
    }

    /// Removes the member on `host` from a scenario's cluster, even if that member is the leader, and waits until the
    /// removal is committed.
    func removeScenarioMember(on host: Int, from cluster: ClusterID) -> Bool {
        let isRemoved = advance(for: Self.healLimit) { [self] in
            guard let leader = leader(of: cluster), let process = computers[leader.host].serving else { return false }
            let core = leader.server.core
            guard let member = core.configuration.members.first(where: { $0.id.node == computers[host].name }) else {
                return core.commitIndex >= core.configurationIndex && leader.host != host
            }
            _ = process.act { $0.removeMember(member.id, from: scenarioName) }
            return false
        }
        return reached("remove n\(host + 1): \(state(of: cluster))", isRemoved)
    }

    /// Stops the named cluster's member on `host`, and returns whether that succeeded.
    func stop(_ name: ClusterName, on host: Int) -> Bool {
        guard let process = computers[host].serving else { return false }
        return process.act { $0.stopServer(of: name) == nil } ?? false
    }

    /// Sends a cluster start request to a node that is partitioned from most others, and then sends the same request,
    /// with the remaining timeout, to a second node. The second node reaches a majority, so the cluster must eventually
    /// exist, even if the first node abandons the start.
    func tryAbandonedStart(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        guard nodes.count >= 4 else { return true }
        let first = nodes[0]
        let others = nodes.count >= 5 && random.chance(perMille: 800) ? 1 : random.number(0...1)
        let cut = nodes[(1 + others)...]
        for other in cut {
            network.block(from: first, to: other)
            network.block(from: other, to: first)
            network.reset(first, other)
        }
        let timeout = UInt32(random.number(2_000...5_000))
        let passed = UInt32(random.number(100...1_500))
        var request = startRequest(&random, on: nodes, timeoutMilliseconds: timeout)
        let asked = scenarioClient.ask(.startCluster(request), of: first)
        wait(UInt64(passed) * 1_000_000)
        request.timeoutMilliseconds = timeout - passed
        let askedAgain = scenarioClient.ask(.startCluster(request), of: nodes[1 + others])
        wait(UInt64(timeout) * 1_000_000 + random.time(0...3_000_000_000))
        for other in cut {
            network.unblock(from: first, to: other)
            network.unblock(from: other, to: first)
        }
        guard takesCommands(request.cluster, from: scenarioClient) else {
            let answers = [asked, askedAgain].map { scenarioClient.response($0).map { "\($0)" } ?? "nothing" }
            return reached("start: the first says \(answers[0]), the second \(answers[1])", false)
        }
        return true
    }
}
