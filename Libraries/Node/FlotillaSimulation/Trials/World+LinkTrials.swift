import FlotillaConsensus
import FlotillaKernel
import FlotillaStorage
import FlotillaWire

/// Links between nodes that are slower than the clients.
extension World {
    /// Up to 200 clusters get a burst that fills the links for seconds. Then a node misses another burst, and returns.
    /// Each time the entries must cross a link about once, and the traffic must end.
    func tryFullLinks(_ nodes: [Int], _ trialClient: TrialClient, _ random: inout Randomness) -> Bool {
        let (home, away) = (nodes[0], nodes[2])
        guard let leaders = startStores(random.pick([30, 200]), on: nodes, trialClient, &random) else { return false }
        limitLinks(toBytesPerSecond: random.number(1_000_000...2_000_000))
        func burst() -> [UInt64] {
            (0..<1_200).map { trialClient.write(to: leaders[$0 % leaders.count], on: home, bytes: 4_096) }
        }
        _ = burst()
        guard carries(1_200 * 4_096, of: leaders, from: home, to: away) else { return false }
        computers[away].kill("it is away")
        let missed = burst()
        guard reached("take a burst", advance(for: Self.healLimit) { missed.allSatisfy(trialClient.isOver) }) else {
            return false
        }
        computers[away].startSoon(after: 0)
        return carries(1_200 * 4_096, of: leaders, from: home, to: away)
    }

    /// Starts clusters of `kv`, and has the first node lead them.
    ///
    /// - Returns: their leaders.
    func startStores(
        _ count: Int, on nodes: [Int], _ trialClient: TrialClient, _ random: inout Randomness
    ) -> [HostedServer]? {
        var leaders: [HostedServer] = []
        for number in 0..<count {
            var request = startRequest(&random, machine: "kv", on: nodes)
            // A valid name stays valid when a number is appended.
            request.name = try! ClusterName("\(request.name)-\(number)")
            guard start(request, by: trialClient, at: nodes[0]), lead(request.cluster, nodes[0]),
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

    /// Waits until all followers have caught up, and checks what one of them was sent meanwhile.
    private func carries(_ lacking: Int, of leaders: [HostedServer], from home: Int, to other: Int) -> Bool {
        let before = network.bytesSent(from: home, to: other)
        wait(100_000_000)
        let isLevel = advance(for: Self.healLimit) { [self] in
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
