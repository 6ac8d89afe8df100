import FlotillaConsensus
import FlotillaKernel
import FlotillaStorage
import FlotillaWire

/// A scenario in which a node that was removed with `node forget` returns.
extension World {
    /// Turns a node off, removes its members, and removes the node with `node forget`, which must fail while the node
    /// still has a member. When the node returns weeks later, the other nodes must reject it and it must serve no
    /// requests. With an empty disk, it must be accepted as a new node and get members again.
    func tryForgottenNode(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        guard let gone = nodes.first(where: { canSpare([$0]) }) else { return true }
        let name = computers[gone].name
        let others = computers.filter { $0.number != gone && $0.serving != nil }.map(\.number)
        let clusters = clusters(on: gone)
        // Skip the scenario if the node's members cannot be removed. A cluster left by an earlier scenario may have no
        // leader.
        guard retire(gone) else { return true }
        let request = startRequest(&random, on: [gone] + nodes.filter { $0 != gone }.prefix(2))
        guard start(request, by: scenarioClient, at: gone), takesCommands(request.cluster, from: scenarioClient) else {
            return false
        }
        let isLevel = advance(for: Self.healLimit) { self.areLevel(request.cluster) }
        guard reached("be level: \(state(of: request.cluster))", isLevel) else { return false }
        let identity = computers[gone].lastNodeID
        turnOff(gone, &random)
        let member = servers(of: request.cluster)[0].host
        let refused = answer(
            to: .forgetNode(name, [identity], isDryRun: true, timeoutMilliseconds: 5_000), of: member,
            by: scenarioClient)
        if refused == .done { fail(.kernel, "n\(member + 1) would forget \(name), which has a member") }
        guard removeScenarioMember(on: gone, from: request.cluster), forget(name, by: others, scenarioClient) else {
            return false
        }
        letWeeksPass(&random)
        // Sometimes restart another node, but not a node with a corrupted disk, which might legitimately refuse to
        // start.
        if random.chance(perMille: 500), case let host = random.pick(others), !computers[host].isCorrupted {
            turnOff(host, &random)
            turnOn(host, &random)
        }
        turnOn(gone, &random)
        guard serve([gone] + others) else { return false }
        if isLetIn(gone, by: others) { fail(.recovery, "\(name) is let in, which the fleet has forgotten") }
        guard servesNothing(gone, scenarioClient, &random) else { return false }
        replaceDisk(of: gone, &random)
        guard reached("connect with \(name)", advance(for: Self.healLimit) { self.areConnected(nodes) }) else {
            return false
        }
        for cluster in [request.cluster] + clusters { guard renew(cluster, on: gone) else { return false } }
        return end(request.cluster, scenarioClient) && isGone(request.cluster)
    }

    /// Waits until a node has learnt that it was removed with `node forget`, and sends it a request. The node must
    /// still know of its removal after a restart during which it reaches no other node. The checker examines every
    /// frame that the node sends.
    private func servesNothing(_ host: Int, _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        let knows = advance(for: Self.healLimit) { self.checker.borders.isForgotten(host) }
        guard reached("tell n\(host + 1) that it is forgotten", knows) else { return false }
        _ = scenarioClient.ask(.listClusters(after: nil), of: host)
        let isStored = advance(for: Self.healLimit) { self.computers[host].serving?.kernel?.isRosterSaved ?? false }
        guard reached("store the roster of n\(host + 1)", isStored) else { return false }
        wait(500_000_000)
        let others = computers.indices.filter { $0 != host }
        cut(host, from: others)
        defer { join(host, with: others) }
        turnOff(host, &random)
        turnOn(host, &random)
        guard serve([host]) else { return false }
        if !checker.borders.isForgotten(host) {
            fail(.forgottenNode, "n\(host + 1) does not know after a restart that it is forgotten")
        }
        _ = scenarioClient.ask(.listClusters(after: nil), of: host)
        wait(1_000_000_000)
        return true
    }

    /// Returns whether any of `others` connects with `host` within six seconds. Callers expect all of them to reject
    /// `host`.
    func isLetIn(_ host: Int, by others: [Int]) -> Bool {
        advance(for: 6_000_000_000) { self.isConnected(host, with: others) }
    }

    /// Whether any of `others` is connected with `host`.
    func isConnected(_ host: Int, with others: [Int]) -> Bool {
        others.contains { computers[$0].serving?.kernel?.engine.isConnected(to: computers[host].name) ?? false }
    }

    /// Kills a node, waits for the messages that it has sent to arrive, and restarts it on an empty disk.
    func replaceDisk(of host: Int, _ random: inout Randomness) {
        computers[host].kill("it is to get another disk")
        wait(1_000_000_000)
        computers[host].wipe()
        turnOn(host, &random)
        _ = advance(for: Self.healLimit) { self.computers[host].serving != nil }
    }

    /// Removes a node's members from all clusters.
    ///
    /// - Returns: Whether the other nodes' configurations no longer list any member on that node.
    func retire(_ host: Int) -> Bool {
        let name = computers[host].name
        func hasMember(_ configuration: ClusterConfiguration) -> Bool {
            configuration.members.contains { $0.id.node == name }
        }
        return advance(for: Self.healLimit) { [self] in
            for process in computers.compactMap(\.serving) {
                for server in process.kernel?.hostedServers ?? [] where server.core.membershipRefusal == nil {
                    guard let member = server.core.configuration.members.first(where: { $0.id.node == name }) else {
                        continue
                    }
                    _ = process.act { $0.removeMember(member.id, from: server.creation.clusterName) }
                }
            }
            let servers = computers.filter { $0.number != host }.flatMap { $0.serving?.kernel?.hostedServers ?? [] }
            return servers.allSatisfy { server in
                server.isCatalogue || server.core.isRemoved && !server.isStopped
                    || !hasMember(server.core.configuration) && !hasMember(server.core.committedConfiguration)
            }
        }
    }

    /// Removes a node from the fleet by sending requests to all other nodes, as `flotilla node forget` does.
    private func forget(_ name: NodeName, by others: [Int], _ scenarioClient: ScenarioClient) -> Bool {
        var identities: Set<NodeID> = []
        for other in others {
            let isKnown = advance(for: Self.healLimit) { [self] in
                let response = answer(
                    to: .forgetNode(name, [], isDryRun: true, timeoutMilliseconds: 5_000), of: other, by: scenarioClient
                )
                guard case .identities(let known)? = response else { return false }
                identities.formUnion(known)
                return true
            }
            guard reached("see on n\(other + 1) that \(name) is down", isKnown) else { return false }
        }
        for isDryRun in [true, false] {
            for other in others {
                var response: ClientResponse?
                // Retry until the request succeeds, because a follower may not know yet that the node's member was
                // removed.
                let isDone = advance(for: Self.healLimit) { [self] in
                    response = answer(
                        to: .forgetNode(name, identities.sorted(), isDryRun: isDryRun, timeoutMilliseconds: 5_000),
                        of: other, by: scenarioClient)
                    return response == .done
                }
                guard reached("forget \(name) on n\(other + 1): \(said(response))", isDone) else { return false }
            }
        }
        return true
    }
}
