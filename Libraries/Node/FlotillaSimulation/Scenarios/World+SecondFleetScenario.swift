import FlotillaConsensus
import FlotillaKernel
import FlotillaStorage
import FlotillaWire

/// A scenario in which a node of another fleet appears.
extension World {
    /// While a node is down, starts a node that already belongs to another fleet under the same name and address. The
    /// two fleets dial each other but must stay separate, even after restarts, unless an operator introduces them.
    /// Finally, the original node returns.
    func trySecondFleet(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        let (computer, others) = (computers[nodes[0]], Array(nodes[1...]))
        let (host, rest) = (computer.number, computers.indices.filter { $0 != computer.number })
        computer.kill("a node of another fleet takes its place")
        wait(1_000_000_000)
        cut(host, from: rest)
        let own = computer.swapDisk(for: nil)
        turnOn(host, &random)
        let request = startRequest(&random, on: [host])
        guard serve([host]), start(request, by: scenarioClient, at: host),
            takesCommands(request.cluster, from: scenarioClient)
        else { return false }
        let foreigner = computer.lastNodeID
        checker.borders.foreigner = foreigner
        join(host, with: rest)
        wait(random.time(2_000_000_000...4_000_000_000))
        let restarted = random.pick(nodes)
        turnOff(restarted, &random)
        turnOn(restarted, &random)
        guard serve(nodes) else { return false }
        wait(2_000_000_000)
        let meets = random.chance(perMille: 400)
        if meets {
            checker.borders.foreigner = nil
            let meeting = ClientRequest.meetNode(computer.name, computer.address, timeoutMilliseconds: 5_000)
            let response = answer(to: meeting, of: others[0], by: scenarioClient)
            let isJoined = response == .done && advance(for: Self.healLimit) { self.areConnected(nodes) }
            guard reached("join two fleets: \(said(response))", isJoined) else { return false }
        }
        guard end(request.cluster, scenarioClient) else { return false }
        computer.kill("the right node comes back")
        wait(1_000_000_000)
        _ = computer.swapDisk(for: own)
        checker.borders.foreigner = nil
        turnOn(host, &random)
        guard reached("connect all nodes", advance(for: Self.healLimit) { self.areConnected(nodes) }) else {
            return false
        }
        guard meets else { return true }
        let forgetting = ClientRequest.forgetNode(
            computer.name, [foreigner], isDryRun: false, timeoutMilliseconds: 5_000)
        let isForgotten = advance(for: Self.healLimit) {
            self.answer(to: forgetting, of: others[0], by: scenarioClient) == .done
        }
        return reached("forget the node of the other fleet", isForgotten)
    }
}
