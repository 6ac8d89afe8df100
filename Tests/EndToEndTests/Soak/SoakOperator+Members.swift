import FlotillaWire

/// The steps that change members and leaders. Operators keep each cluster at three or four members.
extension SoakOperator {
    func addMember(to cluster: SoakCluster) async throws {
        let mark = fleet.moves.mark
        guard let before = try await fleet.members(of: cluster), before.isSettled, before.size == 3,
            let node = drawNodes().first(where: { before.member(on: $0) == nil })
        else { return }
        let outcome = try await commands.flotilla("member", "add", "\(cluster.name)@\(node)")
        count(.add, outcome)
        guard let after = try await fleet.members(of: cluster) else { return }
        // Check the size as well, because the command adds no member if the node was already the target of a move.
        if outcome.succeeded, after.size > 3 { cluster.leastSize = 4 }
        guard fleet.moves.wasIdle(since: mark) else { return }
        let isMember = after.member(on: node) != nil
        if outcome.succeeded && !isMember || outcome.didNothing && isMember {
            throw SoakFailure("\(outcome); but the members are \(after)", about: cluster.name)
        }
    }

    /// Removes a member from a cluster that has four members. The fourth member may come from a `member add` with an
    /// unknown outcome.
    func removeMember() async throws {
        let hasGrown = fleet.clusters.contains { $0.leastSize > 3 }
        try await withCluster(where: { !hasGrown || $0.leastSize > 3 }) { cluster in
            let mark = fleet.moves.mark
            guard let before = try await fleet.members(of: cluster), before.isSettled, before.size > 3,
                let member = before.members.randomElement(using: &random)
            else { return }
            cluster.leastSize = 3
            let outcome = try await commands.flotilla("member", "remove", member.id, "--delete")
            count(.remove, outcome)
            guard let after = try await fleet.members(of: cluster) else { return }
            let hasStayed = after.members.contains { $0.uid == member.uid }
            let hasLeft = after.member(on: member.node) == nil && fleet.moves.wasIdle(since: mark)
            if outcome.succeeded && hasStayed || outcome.didNothing && hasLeft {
                throw SoakFailure("\(outcome); but the members are \(after)", about: cluster.name)
            }
        }
    }

    func rebalance() async throws {
        let interruption = happens(onceIn: 5) ? drawInterruption() : nil
        count(.rebalance, try await move { try await commands.flotilla("rebalance", killedAfter: interruption) })
    }

    /// Returns a random delay after which a command that moves members is killed.
    func drawInterruption() -> Duration { .milliseconds(Int.random(in: 50...600, using: &random)) }

    /// Runs a command that moves members, and checks each of its lines `moved CLUSTER from NODE to NODE`.
    func move(
        _ command: @MainActor () async throws -> SoakCommandLine.Outcome
    ) async throws -> SoakCommandLine.Outcome {
        var servers: [NodeOverview.Server] = []
        for node in fleet.nodes where !node.isHeld { servers += await node.overviewIfUp()?.servers ?? [] }
        let outcome = try await fleet.moves.perform(command)
        for line in outcome.output.split(separator: "\n") {
            let words = line.split(separator: " ").map(String.init)
            // Compare UIDs, because another move may have placed a new member of the same cluster on the old node.
            guard words.count == 6, words[0] == "moved", words[2] == "from",
                let old = servers.first(where: { "\($0.id)" == "\(words[1])@\(words[3])" && $0.state != "removed" }),
                let cluster = fleet.cluster(named: words[1]), let list = try await fleet.members(of: cluster)
            else { continue }
            guard !list.members.contains(where: { $0.uid == "\(old.uid)" }) else {
                throw SoakFailure("\(outcome); but the members are \(list)", about: cluster.name)
            }
            journal.count("move of a member")
        }
        return outcome
    }

    /// Drains a node, checks that its leaders have moved and that it accepts no leadership transfer, and undrains it.
    func drain(_ node: SoakNode) async throws {
        let leaders = try await node.overview().servers.filter { $0.state == "leader" }
        let starts = node.starts
        let outcome = try await commands.flotilla("node", "drain", node.name)
        count(.drain, outcome)
        if outcome.succeeded {
            for leader in leaders { try await checkSteppedDown(leader, outcome) }
            try await checkPassedOver(node, starts: starts)
        }
        try await commands.flotilla("node", "undrain", node.name)
    }

    /// Throws if the member is still the leader in the same term as before the drain. A later term is acceptable,
    /// because a drained node may win a later election.
    private func checkSteppedDown(_ leader: NodeOverview.Server, _ outcome: SoakCommandLine.Outcome) async throws {
        guard let cluster = fleet.cluster(named: "\(leader.cluster)"), let list = try await fleet.members(of: cluster),
            list.leader == "\(leader.id)", list.members.contains(where: { $0.uid == "\(leader.uid)" }),
            leader.values.contains(NamedValue("term", list.term))
        else { return }
        throw SoakFailure("\(outcome); but \(leader.id) has led all the time", about: cluster.name)
    }

    private func checkPassedOver(_ node: SoakNode, starts: Int) async throws {
        let followers = try await node.overview().servers.filter { $0.state == "follower" }
        guard let name = followers.randomElement(using: &random)?.cluster.description else { return }
        let outcome = try await commands.flotilla("transfer-leadership", node.name, "--cluster", name)
        // A transfer to the node is legitimate if the node has restarted, because a restart ends the drain.
        guard outcome.succeeded, node.starts == starts else { return }
        throw SoakFailure("\(node.name) is drained, but \(outcome)", about: name)
    }
}
