import FlotillaConsensus
import FlotillaKernel
import FlotillaStorage
import FlotillaWire

/// Scenarios about members that must not become leader, delayed messages to leaders, and failed leadership transfers.
extension World {
    /// Runs a minority of the nodes on old code while the cluster uses a newer state machine version. After each
    /// restart of all nodes, the leader must be a member that can run that version.
    func tryOlderCode(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        let members = Array(nodes.prefix(nodes.count >= 5 ? 5 : 3))
        let old = members.prefix(members.count / 2)
        for number in old { computers[number].change(to: .oldest) }
        defer { for number in old { computers[number].change(to: .newest) } }
        guard reached("start all nodes", advance(for: Self.healLimit) { self.allNodesServe }) else { return false }
        let request = startRequest(&random, machine: "list", on: members)
        guard start(request, by: scenarioClient, at: members[random.number(0...members.count - 1)]) else {
            return false
        }
        // Transfer the leadership away from nodes with old code, because only a leader with the newer code upgrades the
        // cluster.
        let isRaised = advance(for: Self.healLimit) { [self] in
            guard let leader = leader(of: request.cluster) else { return false }
            if leader.server.machineVersion > 0 { return true }
            if old.contains(leader.host), let target = members.last { transfer(request.cluster, to: target) }
            return false
        }
        guard reached("run newer code: \(state(of: request.cluster))", isRaised) else { return false }
        for _ in 0..<random.number(1...4) {
            wait(random.time(0...1_500_000_000))
            for number in members { computers[number].kill("all are killed") }
            for number in members { computers[number].startSoon(after: random.time(0...200_000_000)) }
            let serves = advance(for: Self.healLimit) { [self] in
                leader(of: request.cluster).map { $0.server.core.readyToServe && $0.server.failure == nil } ?? false
            }
            guard reached("be led by who can: \(state(of: request.cluster))", serves) else { return false }
        }
        return true
    }

    /// Starts a leadership transfer to the member on `host` by calling the leader's kernel directly.
    func transfer(_ cluster: ClusterID, to host: Int) {
        guard let leader = leader(of: cluster), let process = computers[leader.host].serving,
            let member = leader.server.core.configuration.members.first(where: { $0.id.node == computers[host].name })
        else { return }
        _ = process.act { $0.transferLeadership(of: leader.server, to: member.uid) }
    }

    /// Tests that a leader does not accept stale confirmations of its leadership for new queries. Messages between two
    /// of three members are slow or reordered. The leadership moves to the third member and back while confirmations
    /// from the first term are still in flight, and then the third member is partitioned. A query may be answered only
    /// if a majority has confirmed the leader since the query was sent.
    func tryOldQuestion(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        let (one, two, three) = (nodes[0], nodes[1], nodes[2])
        let request = startRequest(&random, on: [one, two, three])
        guard start(request, by: scenarioClient, at: one) else { return false }
        guard lead(request.cluster, one), takesCommands(request.cluster, from: scenarioClient) else { return false }
        let slowest = random.time(600_000_000...1_600_000_000)
        let isOvertaken = random.chance(perMille: 700)
        if isOvertaken {
            network.settings.chaos.sender = one
            network.settings.chaos.latePerMille = 700
            network.settings.chaos.lateness = 400_000_000...slowest
        } else {
            slowDown(one, two, to: slowest)
        }
        defer {
            endChaos()
            for (from, to) in [(one, two), (two, one)] { network.slow(from: from, to: to, by: 0) }
        }
        guard let server = servers(of: request.cluster).first(where: { $0.host == one })?.server else { return true }
        for _ in 0..<random.number(1...4) {
            ask(server, on: one, scenarioClient)
            wait(random.time(0...20_000_000))
        }
        // Stop delaying new messages. Messages that are already delayed still arrive late.
        network.settings.chaos.latePerMille = 0
        // Give up without failing if the leadership transfers take longer, because the delayed messages would arrive
        // too early to test anything.
        guard lead(request.cluster, three, within: 300_000_000), lead(request.cluster, one, within: 300_000_000) else {
            return true
        }
        wait(random.time(0...(isOvertaken ? 30_000_000 : 150_000_000)))
        if isOvertaken {
            // Drop all new messages from the leader, so that only the delayed messages from its earlier term arrive.
            network.settings.chaos.lossPerMille = 1_000
        } else {
            network.block(from: one, to: two)
            wait(random.time(slowest / 2...slowest * 3 / 2))
        }
        cut(three, from: [one])
        for _ in 0..<20 {
            ask(server, on: one, scenarioClient)
            wait(random.time(0...150_000_000))
        }
        if isOvertaken { endChaos() } else { network.unblock(from: one, to: two) }
        join(three, with: [one])
        return takesCommands(request.cluster, from: scenarioClient)
    }

    /// Requests a leadership transfer, and partitions the target member before it has won the election, so that another
    /// member is elected. The client must not get a response that the transfer succeeded.
    func tryLostTransfer(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        let (one, two, three) = (nodes[0], nodes[1], nodes[2])
        let request = startRequest(&random, on: [one, two, three])
        guard start(request, by: scenarioClient, at: one), lead(request.cluster, one),
            takesCommands(request.cluster, from: scenarioClient)
        else { return false }
        let servers = servers(of: request.cluster)
        guard let leader = servers.first(where: { $0.host == one })?.server,
            let other = servers.first(where: { $0.host == three })?.server
        else { return true }
        let term = leader.core.term
        let asked = scenarioClient.ask(
            .transferLeadership(leader.uid, to: computers[two].name, timeoutMilliseconds: 3_000), of: one)
        // Partition the target as soon as another member enters the new term. That member must make its vote durable
        // before sending it, so the vote has not left yet.
        _ = advance(for: 3_000_000_000, every: 0) { leader.core.term > term || other.core.term > term }
        cut(two, from: [one, three])
        _ = advance(for: 3_000_000_000, every: 5_000_000) { [self] in
            if leader.core.role != .leader, other.core.role == .follower {
                _ = computers[three].serving?.act { $0.triggerElection(of: other) }
            }
            return scenarioClient.response(asked) != nil
        }
        if scenarioClient.response(asked) == .done,
            !checker.hasLed(on: computers[two].name, after: term, of: request.cluster)
        {
            fail(.client, "n\(one + 1) says that n\(two + 1) leads \(request.name), which it has not done")
        }
        join(two, with: [one, three])
        return takesCommands(request.cluster, from: scenarioClient)
    }

    /// Slows the link between two nodes gradually, so that neither suspects that the other is down.
    private func slowDown(_ one: Int, _ two: Int, to slowest: UInt64) {
        var delay: UInt64 = 0
        while delay < slowest {
            delay += 20_000_000
            network.slow(from: one, to: two, by: delay)
            network.slow(from: two, to: one, by: delay * 3 / 4)
            wait(100_000_000)
        }
        wait(2_000_000_000)
    }

    /// Sends a linearizable query. When the result arrives, checks that a majority has confirmed a leader since the
    /// query was sent.
    private func ask(_ server: HostedServer, on host: Int, _ scenarioClient: ScenarioClient) {
        let cluster = server.creation.clusterID
        let asked = scheduler.now
        let number = scenarioClient.total(of: server.uid, on: host)
        let configuration = server.core.configuration
        scenarioClient.onAnswer(number) { [unowned self] in
            guard !checker.confirmations.isConfirmed(cluster, since: asked, others: [configuration]) else { return }
            fail(.linearizability, "a query is answered though no majority has confirmed a leader since")
        }
    }

    /// Transfers the leadership to the member on `host`, and waits until that member is ready to serve.
    func lead(_ cluster: ClusterID, _ host: Int, within limit: UInt64 = World.healLimit) -> Bool {
        var asked: UInt64 = 0
        return advance(for: limit) { [self] in
            if let leader = leader(of: cluster), leader.host == host { return leader.server.core.readyToServe }
            if scheduler.now >= asked + 1_000_000_000 || asked == 0 {
                asked = scheduler.now
                transfer(cluster, to: host)
            }
            return false
        }
    }
}
