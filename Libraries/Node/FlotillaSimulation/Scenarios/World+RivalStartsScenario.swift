import FlotillaConsensus
import FlotillaKernel
import FlotillaStorage
import FlotillaWire

/// A scenario in which clusters with the same name are started concurrently.
extension World {
    /// The kinds of fault that the scenario injects while the cluster starts are in progress.
    private enum StartTrouble: CaseIterable {
        case none
        /// One node is off.
        case silentNode
        /// Two groups of nodes can't reach each other.
        case partition
        /// The node that coordinates a start crashes.
        case crash
    }

    /// Starts two or three clusters with the same name on random nodes, at about the same time. At most one of the
    /// clusters may ever elect a leader. After retrying, an operator must end up with exactly one cluster, and no
    /// members of the others may remain.
    func tryRivalStarts(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        let trouble = random.pick(StartTrouble.allCases)
        // Use `.chosen` whenever there is a fault. Only that mode keeps a name unique while nodes are unreachable, and
        // only among clusters of the same size.
        let mode: ClientRequest.StartCluster.Mode = trouble == .none ? random.pick([.chosen, .named]) : .chosen
        // Usually choose clusters small enough that their majorities can be on separate nodes. Otherwise a node's local
        // name check, not the fleet-wide check, would reject the second cluster.
        let fits = random.chance(perMille: 750)
        let size = fits ? random.pick([1, 2, 3, 3, 3].filter { $0 + $0 / 2 < nodes.count }) : 3
        let order = random.shuffled(nodes)
        let apart = trouble == .partition ? Array(nodes.prefix(random.number(1...nodes.count / 2))) : []
        let rest = computers.indices.filter { !apart.contains($0) }
        for host in apart { cut(host, from: rest) }
        if trouble == .silentNode { turnOff(nodes[0], &random) }
        wait(random.pick([0, 0, 4_000_000_000]))
        var rivals: [ClusterID] = []
        for number in 0..<random.number(2...3) {
            let hosts = (0..<size).map { order[(number * (fits ? size : 1) + $0) % order.count] }
            var request = startRequest(&random, on: hosts, timeoutMilliseconds: 3_000)
            request.mode = mode
            rivals.append(request.cluster)
            _ = scenarioClient.ask(.startCluster(request), of: hosts[0])
            wait(random.time(0...random.pick([0, 5_000_000, 100_000_000, 1_500_000_000])))
            guard trouble == .crash, number == 0 else { continue }
            turnOff(hosts[0], &random)
            turnOn(hosts[0], &random)
        }
        wait(random.time(0...4_000_000_000))
        for host in apart { join(host, with: rest) }
        if trouble == .silentNode { turnOn(nodes[0], &random) }
        guard serve(nodes), reached("connect all nodes", advance(for: Self.healLimit) { self.areConnected(nodes) })
        else { return false }
        // Wait until all start requests have completed or timed out.
        wait(4_000_000_000)
        return keepOne(of: rivals, on: nodes, isCalm: trouble == .none, scenarioClient, &random)
    }

    private func keepOne(
        of rivals: [ClusterID], on nodes: [Int], isCalm: Bool, _ scenarioClient: ScenarioClient,
        _ random: inout Randomness
    ) -> Bool {
        var winners: [ClusterID] { rivals.filter(checker.firstElections.wasLed) }
        var losers: [ClusterID] { rivals.filter { !winners.contains($0) && !hosts(of: $0).isEmpty } }
        // After a fault, a member may remain because its node missed that the start was abandoned. Delete such members
        // as an operator would.
        if !advance(for: isCalm ? Self.healLimit : 5_000_000_000, until: { losers.isEmpty }) {
            guard reached("give up all starts but one: \(losers.map { state(of: $0) })", !isCalm) else { return false }
            for loser in losers { guard deleteServers(of: loser, scenarioClient) else { return false } }
            wait(1_000_000_000)
        }
        if winners.count > 1 { fail(.uniqueName, "\(winners.count) starts of \(scenarioName) have got leaders") }
        let winner = winners.first { !hosts(of: $0).isEmpty }
        let request = startRequest(&random, on: Array(nodes.prefix(3)))
        if winner == nil { guard start(request, by: scenarioClient, at: nodes[0]) else { return false } }
        let cluster = winner ?? request.cluster
        guard takesCommands(cluster, from: scenarioClient) else { return false }
        let found = answer(to: .fleet(.findCluster(scenarioName, size: 3)), of: random.pick(nodes), by: scenarioClient)
        if case .fleet(.search(let search))? = found, let holder = search.holder, holder.cluster != cluster {
            fail(.uniqueName, "a search for \(scenarioName) finds \(holder.id) of another cluster")
        }
        return end(cluster, scenarioClient) && isGone(cluster)
    }

    /// Deletes the remaining members of an abandoned cluster start, unless the cluster has elected a leader in the
    /// meantime.
    private func deleteServers(of cluster: ClusterID, _ scenarioClient: ScenarioClient) -> Bool {
        for (host, server) in servers(of: cluster) where !checker.firstElections.wasLed(cluster) {
            report.count("members of given-up starts that stay")
            guard delete(server.uid, of: scenarioName, on: host, scenarioClient) else { return false }
        }
        return true
    }
}
