import FlotillaKernel
import FlotillaWire

/// A scenario in which nodes restart with different addresses.
extension World {
    /// Restarts two nodes at the same time with new or swapped addresses, without configuring either with the other's
    /// new address. The two nodes must still find each other, because a cluster whose third member is off needs both.
    func tryMovedNodes(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        let moved = [nodes[0], nodes[1]]
        let request = startRequest(&random, on: moved + [nodes[2]])
        guard start(request, by: scenarioClient, at: nodes[2]), takesCommands(request.cluster, from: scenarioClient)
        else {
            return false
        }
        let isLevel = advance(for: Self.healLimit) { self.areLevel(request.cluster) }
        guard reached("be level: \(state(of: request.cluster))", isLevel) else { return false }
        for host in moved { turnOff(host, &random) }
        wait(random.time(0...5_000_000_000))
        if random.chance(perMille: 250) {
            let address = computers[moved[0]].address
            computers[moved[0]].address = computers[moved[1]].address
            computers[moved[1]].address = address
        } else {
            for host in moved {
                computers[host].address = NodeAddress(host: "\(computers[host].name)-\(scenariosHeld)", port: 7401)
            }
        }
        for host in moved { turnOn(host, &random) }
        guard serve(moved) else { return false }
        let areConnected = advance(for: Self.healLimit) { self.areConnected(nodes) }
        guard reached("find each other after two have moved", areConnected) else { return false }
        turnOff(nodes[2], &random)
        let goesOn = takesCommands(request.cluster, from: scenarioClient)
        turnOn(nodes[2], &random)
        // Finally, update the `peers` settings with the new addresses, as an operator would.
        for host in moved { computers[host].addressInSettings = computers[host].address }
        return goesOn && serve([nodes[2]]) && end(request.cluster, scenarioClient) && isGone(request.cluster)
    }
}
