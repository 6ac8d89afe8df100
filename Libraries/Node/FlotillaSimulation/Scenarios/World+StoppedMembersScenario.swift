import FlotillaConsensus
import FlotillaKernel
import FlotillaStorage
import FlotillaWire

/// A scenario in which a cluster is deleted while some of its members are stopped.
extension World {
    /// Stops one or two of three members, asks the leader to delete the cluster, and sometimes crashes the leader's
    /// node. Then restarts the stopped members. If the deletion was reported as successful, no member may answer a
    /// command or query.
    func tryStoppedMembers(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        let members = Array(nodes.prefix(3))
        let request = startRequest(&random, on: members)
        let cluster = request.cluster
        guard start(request, by: scenarioClient, at: members[0]), takesCommands(cluster, from: scenarioClient),
            isAtRest(cluster, size: 3), let (host, leader) = leader(of: cluster)
        else { return false }
        let all = servers(of: cluster).map { (host: $0.host, uid: $0.server.uid) }
        let stopped = Array(members.filter { $0 != host }.prefix(random.number(1...2)))
        for other in stopped { guard done(.stop, on: other, scenarioClient) else { return false } }
        let asked = scenarioClient.ask(.deleteCluster(leader.uid, timeoutMilliseconds: 1_000), of: host)
        let crashes = random.chance(perMille: 600)
        _ = advance(for: crashes ? random.time(0...1_500_000_000) : 3_000_000_000) {
            scenarioClient.response(asked) != nil
        }
        if crashes { turnOff(host, &random) }
        for other in stopped {
            _ = answer(to: .fleet(.inspectCluster(scenarioName, cluster)), of: other, by: scenarioClient)
            // Ignore the response, because the member may already have been deleted with its cluster.
            _ = answer(
                to: .controlServer(scenarioName, .start, timeoutMilliseconds: 5_000), of: other, by: scenarioClient)
        }
        for _ in 0..<5 {
            for (node, uid) in all where computers[node].serving != nil {
                _ = scenarioClient.add(1, to: uid, on: node)
                _ = scenarioClient.total(of: uid, on: node)
            }
            wait(500_000_000)
        }
        if crashes { turnOn(host, &random) }
        guard serve(members) else { return false }
        // If the deletion was not confirmed, repeat the request once the cluster has a leader, as an operator would.
        var isEnded = true
        _ = advance(for: Self.healLimit) { [self] in
            guard scenarioClient.response(asked) != .done, !hosts(of: cluster).isEmpty else { return true }
            guard self.leader(of: cluster) != nil else { return false }
            isEnded = end(cluster, scenarioClient)
            return true
        }
        return isEnded && isGone(cluster)
    }
}
