import FlotillaConsensus
import FlotillaKernel
import FlotillaStorage
import FlotillaWire

/// A scenario in which a node is decommissioned.
extension World {
    /// Marks a node as leaving and moves its member away. The node must not report that it is empty before the move.
    /// Afterwards, no request may place a member on the node, even after a restart. Once the operator cancels the
    /// decommission, the node must accept members again.
    func tryDecommission(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        guard let host = nodes.first(where: { canSpare([$0]) }) else { return true }
        let others = nodes.filter { $0 != host }
        let clusters = clusters(on: host)
        // Skip the scenario if the node's members cannot be removed. A cluster left by an earlier scenario may have no
        // leader.
        guard retire(host) else { return true }
        let size = min(3, others.count)
        let request = startRequest(&random, on: [host] + others.prefix(size - 1))
        let cluster = request.cluster
        guard start(request, by: scenarioClient, at: host), canMove(cluster, scenarioClient),
            isAtRest(cluster, size: size),
            mark(host, .leaving, at: host, scenarioClient)
        else { return false }
        let isStopped = size == 3 && random.chance(perMille: 300)
        if isStopped { guard done(.stop, on: host, scenarioClient) else { return false } }
        expect(.refused, from: markRequest(host, .empty), at: host, scenarioClient)
        guard moveMember(of: cluster, from: host, to: others[size - 1], scenarioClient), isAtRest(cluster, size: size),
            becomesEmpty(host, keeping: isStopped ? nil : cluster, scenarioClient)
        else { return false }
        if random.chance(perMille: 600) {
            computers[host].losePower()
            turnOn(host, &random)
            guard serve([host]) else { return false }
        }
        offerMembers(to: host, of: cluster, beside: others, scenarioClient, &random)
        guard isAtRest(cluster, size: size), activate(host, among: nodes, scenarioClient) else { return false }
        for cluster in [cluster] + clusters { guard renew(cluster, on: host) else { return false } }
        return end(cluster, scenarioClient) && isGone(cluster)
    }

    /// Repeatedly requests that the cluster's member on `host` be moved to `target`, until its removal from `host` is
    /// committed.
    private func moveMember(
        of cluster: ClusterID, from host: Int, to target: Int, _ scenarioClient: ScenarioClient
    ) -> Bool {
        var next: UInt64 = 0
        let isMoved = advance(for: Self.healLimit) { [self] in
            guard let (leading, leader) = leader(of: cluster) else { return false }
            let members = leader.core.committedConfiguration.members
            guard let member = members.first(where: { $0.id.node == computers[host].name }) else { return true }
            guard scheduler.now >= next else { return false }
            next = scheduler.now + 1_000_000_000
            let change = MemberChange.move(member.uid, to: computers[target].name)
            _ = scenarioClient.ask(
                .changeMembers(leader.uid, change, waits: true, timeoutMilliseconds: 1_000), of: leading)
            return false
        }
        return reached("move the member on n\(host + 1): \(state(of: cluster))", isMoved)
    }

    /// Deletes the members that earlier faults and scenarios have left on a node that is being decommissioned, and
    /// retries until the node reports that it is empty.
    ///
    /// - Parameter cluster: The cluster whose removed member the node must delete automatically.
    private func becomesEmpty(_ host: Int, keeping cluster: ClusterID?, _ scenarioClient: ScenarioClient) -> Bool {
        var response: ClientResponse?
        let isEmpty = advance(for: Self.healLimit) { [self] in
            response = answer(to: markRequest(host, .empty), of: host, by: scenarioClient)
            if case .fleet? = response { return true }
            guard
                case .fleet(.servers(let page))? = answer(
                    to: .fleet(.listServers(after: nil)), of: host, by: scenarioClient)
            else { return false }
            for server in page.servers where server.cluster != cluster {
                _ = delete(server.uid, of: server.name, on: host, scenarioClient)
            }
            return false
        }
        return reached("have no members on n\(host + 1): \(said(response))", isEmpty)
    }

    /// Tries to place a member on a node that is marked as empty, by starting a cluster and by adding or moving a
    /// member. The simulation fails if any attempt succeeds.
    private func offerMembers(
        to host: Int, of cluster: ClusterID, beside others: [Int], _ scenarioClient: ScenarioClient,
        _ random: inout Randomness
    ) {
        let name = computers[host].name
        var request = startRequest(&random, on: [host], timeoutMilliseconds: 1_000)
        // A valid name stays valid when a word is appended.
        request.name = try! ClusterName("\(request.name)-late")
        expect(.refused, from: .startCluster(request), at: host, scenarioClient)
        // Wait until the other nodes know that the node is marked as empty. Otherwise the leader would add a member
        // that never starts.
        let isKnown = advance(for: Self.healLimit) { self.areMarked(host, .empty, on: others) }
        guard isKnown, let (leading, leader) = leader(of: cluster) else { return }
        let change = random.pick([MemberChange.add(on: name, .nonVoter), .move(leader.uid, to: name)])
        _ = scenarioClient.ask(.changeMembers(leader.uid, change, waits: true, timeoutMilliseconds: 1_000), of: leading)
        wait(1_500_000_000)
    }

    // MARK: Marks

    private func markRequest(_ host: Int, _ mark: NodeMark) -> ClientRequest {
        .fleet(.markNode(computers[host].lastNodeID, mark, count: 0))
    }

    /// Asks `node` to set the status of `host` in the fleet's node list to `mark`, such as leaving or active.
    func mark(_ host: Int, _ mark: NodeMark, at node: Int, _ scenarioClient: ScenarioClient) -> Bool {
        let response = answer(to: markRequest(host, mark), of: node, by: scenarioClient)
        let isMarked = if case .fleet(.roster)? = response { true } else { false }
        return reached("mark n\(host + 1) as \(mark): \(said(response))", isMarked)
    }

    /// Cancels the decommission of `host`, and waits until all of `nodes` know that `host` is active again.
    func activate(_ host: Int, among nodes: [Int], _ scenarioClient: ScenarioClient) -> Bool {
        // Wait until the node has learnt that it is being decommissioned, because until then it has nothing to cancel.
        let knows = advance(for: Self.healLimit) { !self.areMarked(host, .active, on: [host]) }
        guard reached("tell n\(host + 1) of its mark", knows), mark(host, .active, at: host, scenarioClient) else {
            return false
        }
        let isKnown = advance(for: Self.healLimit) { self.areMarked(host, .active, on: nodes) }
        return reached("tell all nodes that n\(host + 1) is active", isKnown)
    }

    private func areMarked(_ host: Int, _ mark: NodeMark, on nodes: [Int]) -> Bool {
        nodes.allSatisfy { computers[$0].serving?.kernel?.roster[computers[host].lastNodeID]?.mark == mark }
    }
}
