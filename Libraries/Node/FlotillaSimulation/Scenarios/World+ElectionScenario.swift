import FlotillaKernel
import FlotillaWire

/// A scenario that tests elections with delayed messages.
extension World {
    /// Triggers many elections on random members while messages are delayed by up to several seconds. Then removes the
    /// leader, after which another member must take over.
    func tryLateVotes(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        let members = Array(nodes.prefix(nodes.count >= 5 ? 5 : 3))
        let request = startRequest(&random, on: members)
        guard start(request, by: scenarioClient, at: members[0]), takesCommands(request.cluster, from: scenarioClient)
        else {
            return false
        }
        let pairs = members.flatMap { from in members.filter { $0 != from }.map { (from, $0) } }
        let limit = random.pick([50_000_000, 300_000_000, 1_500_000_000] as [UInt64])
        for (from, to) in pairs { network.delay(from: from, to: to, upTo: limit) }
        if random.chance(perMille: 500) {
            network.settings.chaos.latePerMille = 250
            network.settings.chaos.lateness = 1_000_000...2 * limit
        }
        for _ in 0..<random.number(20...80) {
            let host = random.pick(members)
            if let server = servers(of: request.cluster).first(where: { $0.host == host })?.server {
                _ = computers[host].serving?.act { $0.triggerElection(of: server) }
            }
            wait(random.time(0...limit / 2))
        }
        for (from, to) in pairs { network.delay(from: from, to: to, upTo: 0) }
        endChaos()
        guard takesCommands(request.cluster, from: scenarioClient) else { return false }
        // Skip the removal if the cluster has no leader at this moment.
        guard let leader = leader(of: request.cluster) else { return true }
        guard removeScenarioMember(on: leader.host, from: request.cluster) else { return false }
        return takesCommands(request.cluster, from: scenarioClient)
    }
}
