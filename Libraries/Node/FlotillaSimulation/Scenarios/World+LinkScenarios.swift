import FlotillaConsensus
import FlotillaKernel
import FlotillaStorage
import FlotillaWire

/// Scenarios in which clients write faster than the network links between nodes can carry.
extension World {
    /// Sends a burst of commands to as many as 200 clusters, which saturates the links for seconds. A node then misses
    /// a second burst and catches up. In both cases, each entry must cross a link about once, a lightly loaded cluster
    /// must keep its low latency, and the traffic must stop afterwards.
    func tryFullLinks(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        let (home, away) = (nodes[0], nodes[2])
        guard var leaders = startStores(random.pick([31, 201]), on: nodes, scenarioClient, &random) else {
            return false
        }
        let rate = random.pick([1_000_000, 2_500_000, 12_500_000])
        limitLinks(toBytesPerSecond: rate)
        // Set the latency limit to three times the time needed to drain the send window and the buffers, which gives
        // 100 ms at 100 Mbit/s.
        let limit = UInt64(1_250_000 * 1_000_000_000 / rate)
        let quiet = QuietWriter(leaders.removeFirst(), on: home, scenarioClient, limit: limit, rule: .sharedLink)
        let terms = leaders.map(\.core.term)
        defer { checkNoElection(of: leaders, since: terms) }
        func burst() -> [UInt64] {
            (0..<1_200).map { scenarioClient.write(to: leaders[$0 % leaders.count], on: home, bytes: 4_096) }
        }
        _ = burst()
        guard carries(1_200 * 4_096, of: leaders, from: home, to: away, beside: quiet) else { return false }
        computers[away].kill("it is away")
        let missed = burst()
        guard reached("take a burst", advance(for: Self.healLimit) { missed.allSatisfy(scenarioClient.isOver) }) else {
            return false
        }
        computers[away].startSoon(after: 0)
        return carries(1_200 * 4_096, of: leaders, from: home, to: away, beside: quiet)
    }

    /// Tests that a command that takes as long to transmit as 16 MiB at 20 Mbit/s causes no election and is not sent
    /// twice. Such commands cross the links in one direction or in both.
    func tryLongCommand(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        guard let started = startStores(3, on: nodes, scenarioClient, &random),
            lead(started[1].creation.clusterID, nodes[1])
        else { return false }
        let leaders = started.compactMap { leader(of: $0.creation.clusterID) }
        let terms = leaders.map(\.server.core.term)
        limitLinks(toBytesPerSecond: 60_000)
        network.settings.bufferBytes = random.pick([16 << 10, 1 << 20])
        let before = network.bytesSent(from: nodes[0], to: nodes[2])
        let sent = leaders.prefix(random.number(1...2)).map {
            scenarioClient.write(to: $0.server, on: $0.host, bytes: 400_000)
        }
        let isTaken = advance(for: Self.healLimit) { [self] in
            checkNoElection(of: leaders.map(\.server), since: terms)
            return sent.allSatisfy { scenarioClient.answer($0) != nil }
        }
        let carried = network.bytesSent(from: nodes[0], to: nodes[2]) - before
        if carried > 480_000 { fail(.sharedLink, "n\(nodes[2] + 1) is sent \(carried) bytes for a command of 400,000") }
        return reached("take a long command", isTaken)
    }

    func checkNoElection(of leaders: [HostedServer], since terms: [Term]) {
        for (leader, term) in zip(leaders, terms) where leader.core.role != .leader || leader.core.term != term {
            fail(.calmUnderLoad, "\(leader.creation.id) has lost the lead that it had in term \(term)")
        }
    }

    /// Starts `count` key-value clusters, and moves the leadership of each to the first node.
    ///
    /// - Returns: The leaders of the clusters, or `nil` if a step failed.
    func startStores(
        _ count: Int, on nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness
    ) -> [HostedServer]? {
        var leaders: [HostedServer] = []
        for number in 0..<count {
            var request = startRequest(&random, machine: "kv", on: nodes)
            // A valid name stays valid when a number is appended.
            request.name = try! ClusterName("\(request.name)-\(number)")
            guard start(request, by: scenarioClient, at: nodes[0]), lead(request.cluster, nodes[0]),
                let leader = leader(of: request.cluster)
            else { return nil }
            leaders.append(leader.server)
        }
        return leaders
    }

    private func limitLinks(toBytesPerSecond rate: Int) {
        for from in computers.indices {
            for to in computers.indices { network.limit(from: from, to: to, bytesPerSecond: rate) }
        }
    }

    /// Waits until all followers have caught up, and checks that the traffic from `home` to `other` exceeds the
    /// `lacking` bytes by at most 20% and then stops.
    private func carries(
        _ lacking: Int, of leaders: [HostedServer], from home: Int, to other: Int, beside writer: QuietWriter
    ) -> Bool {
        var quiet = writer
        let before = network.bytesSent(from: home, to: other)
        wait(100_000_000)
        let isLevel = advance(for: Self.healLimit) { [self] in
            quiet.check(in: self)
            let queued = computers[home].serving?.kernel?.engine.longestPeerQueue ?? 0
            if queued > (256 + 32) << 10 { fail(.sharedLink, "n\(home + 1) has queued \(queued) bytes for one node") }
            let sent = network.bytesSent(from: home, to: other) - before
            if sent * 10 > lacking * 12 {
                fail(.sharedLink, "n\(other + 1) lacks \(lacking) bytes, and is sent \(sent)")
            }
            return leaders.allSatisfy { leader in
                leader.core.peerOverview.allSatisfy { $0.match == leader.core.lastIndex }
            }
        }
        guard reached("catch up over a slow link", isLevel) else { return false }
        wait(1_000_000_000)
        let atRest = network.bytesSent(from: home, to: other)
        wait(1_000_000_000)
        let idle = network.bytesSent(from: home, to: other) - atRest
        if idle > 4_000 { fail(.sharedLink, "n\(home + 1) sends \(idle) bytes a second after the load has ended") }
        return true
    }
}
