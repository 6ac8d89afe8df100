import FlotillaConsensus
import FlotillaKernel
import FlotillaWire
import NIOCore

/// A scenario that tests recovery from the permanent loss of a majority.
extension World {
    /// Shrinks a three-member cluster to one member, after either deleting the other two members or leaving them
    /// running. The survivor must serve with all of its data, and no other member may stay leader. It must then be
    /// possible to add the other two nodes again.
    func trySurvivor(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        let survivor = nodes[0]
        let lost = [nodes[1], nodes[2]]
        let request = startRequest(&random, on: [survivor] + lost)
        let isStarted =
            random.chance(perMille: 500)
            ? start(request, by: scenarioClient, at: survivor) : startOneByOne(request, scenarioClient, &random)
        guard isStarted, takesCommands(request.cluster, from: scenarioClient) else { return false }
        let isLevel = advance(for: Self.healLimit) { self.areLevel(request.cluster) }
        guard reached("be level: \(state(of: request.cluster))", isLevel) else { return false }
        checker.departures.permit(request.cluster)
        // Stop both members before deleting either, because the leader would otherwise replace the first deleted
        // member.
        for control in random.chance(perMille: 500) ? [ServerControl.stop, .delete] : [] {
            for host in lost { guard done(control, on: host, scenarioClient) else { return false } }
        }
        guard done(.shrink, on: survivor, scenarioClient) else { return false }
        // Wait until the survivor is the leader. Until the other members learn of the shrink, their old leader would
        // accept commands that are later lost.
        let isAlone = advance(for: Self.healLimit) { self.leader(of: request.cluster)?.host == survivor }
        guard reached("lead alone: \(state(of: request.cluster))", isAlone),
            takesCommands(request.cluster, from: scenarioClient)
        else { return false }
        let areOut = advance(for: Self.healLimit) { self.servers(of: request.cluster).count == 1 }
        guard reached("stop the members that were excluded: \(state(of: request.cluster))", areOut) else {
            return false
        }
        for host in lost {
            let role = random.pick([MemberRole.voter, .promotable(target: .zero)])
            let change = MemberChange.add(on: computers[host].name, role)
            let isAdded = advance(for: Self.healLimit) { [self] in
                guard let leader = leader(of: request.cluster) else { return false }
                if leader.server.core.configuration.voters.contains(where: { $0.id.node == computers[host].name }) {
                    return true
                }
                _ = answer(
                    to: .changeMembers(leader.server.uid, change, waits: true, timeoutMilliseconds: 5_000),
                    of: leader.host, by: scenarioClient)
                return false
            }
            guard reached("add n\(host + 1) again: \(state(of: request.cluster))", isAdded) else { return false }
        }
        let isWhole = advance(for: Self.healLimit) { self.areLevel(request.cluster) }
        return reached("be three again: \(state(of: request.cluster))", isWhole)
    }

    /// Starts each member with a separate request, as a user's own deployment tool would.
    private func startOneByOne(
        _ request: ClientRequest.StartCluster, _ scenarioClient: ScenarioClient, _ random: inout Randomness
    ) -> Bool {
        let members = request.nodes.map {
            ClientRequest.StartServer.Member(node: $0, uid: ServerUID(high: random.bits(), low: random.bits() | 1))
        }
        let single = ClientRequest.startServer(
            ClientRequest.StartServer(
                cluster: request.cluster, name: request.name, machine: request.machine,
                machineConfiguration: request.machineConfiguration, members: members, timeoutMilliseconds: 5_000))
        for node in request.nodes {
            guard let host = computers.first(where: { $0.name == node }) else { return false }
            let response = answer(to: single, of: host.number, by: scenarioClient)
            // Accept `alreadyStarted` too, because the members that are already running may have started this member.
            let isThere =
                if case .error(let error)? = response { error.code == .alreadyStarted } else { response == .done }
            guard reached("start a server on \(node): \(said(response))", isThere) else { return false }
        }
        guard let host = computers.first(where: { $0.name == request.nodes[0] }) else { return false }
        let response = answer(to: .triggerElection(members[0].uid), of: host.number, by: scenarioClient)
        return reached("have an election: \(said(response))", response == .done)
    }

    /// Asks a node to perform `control`, such as stop or delete, on its member of the scenario's cluster. Returns
    /// whether the request succeeded.
    func done(_ control: ServerControl, on host: Int, _ scenarioClient: ScenarioClient) -> Bool {
        let response = answer(
            to: .controlServer(scenarioName, control, timeoutMilliseconds: 5_000), of: host, by: scenarioClient)
        return reached("\(control) the server on n\(host + 1): \(said(response))", response == .done)
    }
}
