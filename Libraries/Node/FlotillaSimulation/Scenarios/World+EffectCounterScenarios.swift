import FlotillaKernel
import FlotillaMachine
import FlotillaWire

/// Scenarios that use `EffectCounter`, a state machine that is installed only on the scenario's nodes.
extension World {
    /// Upgrades the nodes' code one node at a time. The cluster must keep running the old state machine version until
    /// an operator approves the new version. It must then run the new version, even though one node was off and the
    /// node that received the approval loses power.
    func tryApprovals(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        let members = Array(nodes.prefix(3))
        for host in members { computers[host].waitsForApprovals = true }
        defer { for host in members { (computers[host].waitsForApprovals, machinesOfNodes[host]) = (false, nil) } }
        guard let cluster = startEffectCounter(on: members, scenarioClient, &random) else { return false }
        for host in members {
            guard install(version: 1, on: [host], &random), takesCommands(cluster, from: scenarioClient) else {
                return false
            }
        }
        wait(random.time(1_000_000_000...4_000_000_000))
        expect(.unsupported, for: "a command of version 1", in: cluster, scenarioClient) {
            scenarioClient.add(-1, to: $0, on: $1)
        }
        if !areApproved(0, on: members, scenarioClient) {
            fail(.kernel, "a node does not say that version 0 is approved")
        }
        turnOff(members[2], &random)
        let approval = Approval(machine: effectCounterName(in: scenariosHeld), version: 1)
        let response = answer(to: .approveVersions([approval]), of: members[0], by: scenarioClient)
        guard reached("approve a version: \(said(response))", response == .done) else { return false }
        computers[members[0]].losePower()
        for host in [members[0], members[2]] { turnOn(host, &random) }
        let isRaised = advance(for: Self.healLimit) { [self] in
            servers(of: cluster).count { $0.server.machineVersion == 1 } == members.count
        }
        guard reached("run an approved version: \(state(of: cluster))", isRaised) else { return false }
        expect(nil, for: "a command of version 1", in: cluster, scenarioClient) {
            scenarioClient.add(-1, to: $0, on: $1)
        }
        return endEffectCounter(cluster, scenarioClient)
    }

    /// Tests effects that run on every member. For each command, the leader and every follower must call a handler and
    /// submit another command. No member may call the handler again after a restart.
    func tryMemberEffects(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        let members = Array(nodes.prefix(3))
        defer { for host in members { machinesOfNodes[host] = nil } }
        guard let cluster = startEffectCounter(on: members, scenarioClient, &random) else { return false }
        // Try several times, because a command that a member submits is lost if the leader changes while the command is
        // in flight.
        for _ in 0..<3 where !advance(for: 5_000_000_000, until: { self.haveAllActed(in: cluster) }) {
            guard takesCommands(cluster, from: scenarioClient) else { return false }
        }
        guard reached("have effects on each member: \(state(of: cluster))", haveAllActed(in: cluster)) else {
            return false
        }
        if let (host, server) = leader(of: cluster) {
            expect(.unsupported, from: .takeSnapshot(server.uid, timeoutMilliseconds: 3_000), at: host, scenarioClient)
        }
        guard install(version: 0, on: members, &random), takesCommands(cluster, from: scenarioClient) else {
            return false
        }
        wait(random.time(0...2_000_000_000))
        return endEffectCounter(cluster, scenarioClient)
    }

    private func haveAllActed(in cluster: ClusterID) -> Bool {
        let members = servers(of: cluster).map(\.server)
        return members.count == 3
            && members.allSatisfy { server in
                let echoes = server.inspectedMachine.overview.first { $0.name == EffectCounter.echoesName }?.value ?? 0
                return calledOnce.hasCalled(server.uid) && echoes >= members.count
            }
    }

    /// Deletes a scenario's cluster, and waits for the deletion to become durable. The caller then uninstalls the state
    /// machine, so a crash must not bring a member back.
    private func endEffectCounter(_ cluster: ClusterID, _ scenarioClient: ScenarioClient) -> Bool {
        guard end(cluster, scenarioClient), isGone(cluster) else { return false }
        wait(1_000_000_000)
        return true
    }

    /// Returns the name under which `EffectCounter` is registered. The name differs for each scenario, because nodes
    /// remember version approvals.
    private func effectCounterName(in scenario: Int) -> String { "herald\(scenario)" }

    /// Starts an `EffectCounter` cluster at version 0, and waits until it has applied a command.
    private func startEffectCounter(
        on hosts: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness
    ) -> ClusterID? {
        guard install(version: 0, on: hosts, &random) else { return nil }
        let request = startRequest(&random, machine: effectCounterName(in: scenariosHeld), on: hosts)
        let serves =
            start(request, by: scenarioClient, at: hosts[0]) && takesCommands(request.cluster, from: scenarioClient)
        return serves ? request.cluster : nil
    }

    /// Restarts nodes with code that supports `EffectCounter` up to `version`.
    private func install(version: MachineVersion, on hosts: [Int], _ random: inout Randomness) -> Bool {
        for host in hosts {
            turnOff(host, &random)
            // Simulate an upgrade from the first release, which stores no approvals.
            if computers[host].waitsForApprovals, random.chance(perMille: 200) {
                computers[host].disk.loseFile("/data/approved")
            }
            var registry = ledger.machines(of: host, highest: newestVersion)
            // Also register the state machines of earlier scenarios, whose members reappear briefly if their deletion
            // was not yet durable.
            for scenario in 1...scenariosHeld {
                let versions = scenario < scenariosHeld ? EffectCounter.versions : 0...version
                registry.register(effectCounterName(in: scenario), versions: versions) {
                    MachineHost(EffectCounter(configuration: $0))
                }
            }
            machinesOfNodes[host] = registry
            turnOn(host, &random)
        }
        return serve(hosts) && reached("connect again", advance(for: Self.healLimit) { self.areConnected(hosts) })
    }

    private func areApproved(_ version: MachineVersion, on hosts: [Int], _ scenarioClient: ScenarioClient) -> Bool {
        hosts.allSatisfy { host in
            guard case .versions(let versions)? = answer(to: .listVersions, of: host, by: scenarioClient) else {
                return false
            }
            return versions.machines.first { $0.name == effectCounterName(in: scenariosHeld) }?.approved == version
        }
    }
}
