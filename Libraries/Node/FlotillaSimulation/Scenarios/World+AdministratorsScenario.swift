import FlotillaConsensus
import FlotillaKernel
import FlotillaStorage
import FlotillaWire

/// A scenario with concurrent membership changes that the simulator does not check for safety beforehand.
extension World {
    /// Tests two administrators who request random membership changes at the same time, often while a node is down. A
    /// change that is reported as successful must be committed, and no change may cost the cluster its majority.
    func tryAdministrators(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        let hosts = Array(nodes.prefix(4))
        let request = startRequest(&random, on: Array(hosts.prefix(3)))
        let cluster = request.cluster
        guard start(request, by: scenarioClient, at: hosts[0]) else { return false }
        let second = ScenarioClient(world: self)
        defer { second.close() }
        for _ in 0..<random.number(3...6) {
            let isQuiet = advance(for: Self.healLimit) { self.quietMembers(of: cluster) != nil }
            guard reached("finish changes of members: \(state(of: cluster))", isQuiet),
                let members = quietMembers(of: cluster)
            else { return false }
            let down = hosts.filter { isSpare($0, in: members) && random.chance(perMille: 400) }.prefix(1)
            for host in down { turnOff(host, &random) }
            // Vary the delay, so that the leader sometimes has not yet noticed that the node is down.
            wait(random.pick([0, 0, 100_000_000, 2_000_000_000]))
            changeMembers(of: cluster, on: hosts, by: [scenarioClient, second], &random)
            guard takesCommands(cluster, from: scenarioClient) else { return false }
            for host in down { turnOn(host, &random) }
            guard serve(hosts) else { return false }
        }
        return end(cluster, scenarioClient) && isGone(cluster)
    }

    /// Returns a cluster's configuration, or `nil` while a membership change is in progress or a voter does not yet
    /// know that the last change is committed.
    private func quietMembers(of cluster: ClusterID) -> ClusterConfiguration? {
        guard let core = leader(of: cluster)?.server.core, core.membershipRefusal == nil else { return nil }
        let level = servers(of: cluster).filter { $1.core.commitIndex >= core.configurationIndex }.map(\.server.uid)
        let isQuiet = core.configuration.members.allSatisfy {
            $0.role == .nonVoter || $0.isVoter && level.contains($0.uid)
        }
        return isQuiet ? core.configuration : nil
    }

    private func isSpare(_ host: Int, in members: ClusterConfiguration) -> Bool {
        2 * members.voters.count { $0.id.node != computers[host].name } > members.voters.count
    }

    /// Sends one membership change from each administrator to the leader, each for a different node, and waits for the
    /// responses.
    private func changeMembers(
        of cluster: ClusterID, on hosts: [Int], by administrators: [ScenarioClient], _ random: inout Randomness
    ) {
        _ = advance(for: Self.healLimit) { self.leader(of: cluster) != nil }
        guard let (host, server) = leader(of: cluster) else { return }
        let first = random.number(0...hosts.count - 1)
        var open = administrators.enumerated().map { offset, administrator in
            let node = computers[hosts[(first + offset) % hosts.count]].name
            let change = drawChange(on: node, of: server.core.configuration, &random)
            let request = ClientRequest.changeMembers(server.uid, change, waits: true, timeoutMilliseconds: 3_000)
            return (by: administrator, change: change, number: administrator.ask(request, of: host))
        }
        _ = advance(for: 4_000_000_000, every: 0) { [self] in
            open.removeAll { asked in
                guard let response = asked.by.response(asked.number) else { return false }
                if case .memberChanged(let changed) = response { check(changed, for: asked.change, in: cluster) }
                return true
            }
            return open.isEmpty
        }
    }

    private func drawChange(
        on node: NodeName, of members: ClusterConfiguration, _ random: inout Randomness
    ) -> MemberChange {
        guard let member = members.members.first(where: { $0.id.node == node }) else {
            return .add(on: node, random.pick([.voter, .voter, .nonVoter]))
        }
        return random.pick([.remove(member.id), .add(on: node, member.isVoter ? .nonVoter : .voter)])
    }

    private func check(_ changed: MemberChanged, for change: MemberChange, in cluster: ClusterID) {
        var isCommitted = changed.index <= checker.lastCommitted(of: cluster)
        if case .add(_, .voter) = change {
            isCommitted =
                isCommitted && servers(of: cluster).contains { $1.core.committedConfiguration.isVoter(changed.member) }
        }
        if !isCommitted { fail(.client, "a change of members is reported before it is committed: \(change)") }
    }
}
