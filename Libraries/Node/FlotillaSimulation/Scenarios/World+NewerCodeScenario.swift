import FlotillaConsensus
import FlotillaKernel
import FlotillaLog
import FlotillaStorage
import FlotillaWire

/// A scenario in which new code no longer supports an old state machine version.
extension World {
    /// Restarts a member that has a snapshot with code that no longer supports its cluster's state machine version. The
    /// member must halt, and must catch up once the old code is restored.
    func tryNewerCode(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        let members = Array(nodes.prefix(3))
        let request = startRequest(&random, machine: SilentCounter.name, on: members)
        let (cluster, host) = (request.cluster, members[2])
        func member() -> HostedServer? { servers(of: cluster).first { $0.host == host }?.server }
        guard start(request, by: scenarioClient, at: members[0]),
            write(random.number(1...8), to: cluster, from: scenarioClient)
        else { return false }
        takeSnapshots(of: cluster, scenarioClient)
        guard member()?.log.floor != nil else { return true }
        turnOff(host, &random)
        machinesOfNodes[host] = ledger.machines(of: host, highest: newestVersion, outgrowing: SilentCounter.name)
        defer { machinesOfNodes[host] = nil }
        turnOn(host, &random)
        guard serve([host]), takesCommands(cluster, from: scenarioClient) else { return false }
        let halts = advance(for: Self.healLimit) { member()?.failure != nil }
        guard reached("halt a member whose code is too new: \(state(of: cluster))", halts) else { return false }
        turnOff(host, &random)
        machinesOfNodes[host] = nil
        turnOn(host, &random)
        let isLevel = advance(for: Self.healLimit) { self.areLevel(cluster) }
        return reached("be level: \(state(of: cluster))", isLevel) && end(cluster, scenarioClient) && isGone(cluster)
    }
}
