import FlotillaConsensus
import FlotillaKernel
import FlotillaWire

/// A scenario in which clients send more queries than a node can answer promptly.
extension World {
    /// Floods a leader with queries that take its node seconds in total, while one client stops reading its large
    /// results. Event-loop turns must stay short, another cluster on the node must keep its low latency, and all memory
    /// for the results must be released afterwards.
    func tryQueryFlood(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        let home = nodes[0]
        guard let leaders = startStores(2, on: nodes, scenarioClient, &random) else { return false }
        let (busy, terms) = (leaders[1], leaders.map(\.core.term))
        let puts = (0..<ScenarioClient.keys).map { _ in scenarioClient.write(to: busy, on: home, bytes: 20_000) }
        guard reached("take values", advance(for: Self.healLimit) { puts.allSatisfy(scenarioClient.isOver) }) else {
            return false
        }
        ledger.queryNanoseconds = random.pick([500_000, 3_000_000])
        defer { ledger.queryNanoseconds = 0 }
        let greedy = ScenarioClient(world: self)
        let stalled = ScenarioClient(world: self, host: ScenarioClient.otherHost)
        let first = stalled.value(ofKey: 0, in: busy.uid, on: home)
        guard reached("answer", advance(for: Self.healLimit) { stalled.isOver(first) }) else { return false }
        network.block(from: home, to: ScenarioClient.otherHost)
        for _ in 0..<400 { _ = stalled.value(ofKey: 0, in: busy.uid, on: home) }
        let asked = (0..<600).map { _ in
            greedy.value(ofKey: 0, in: busy.uid, on: home, random.pick([.local, .consistent]))
        }
        var quiet = QuietWriter(leaders[0], on: home, scenarioClient, limit: 50_000_000, rule: .sharedLoop)
        var held: Int { computers[home].serving?.kernel?.engine.bytesForAnswers ?? 0 }
        let isAnswered = advance(for: Self.healLimit, every: 1_000_000) { [self] in
            quiet.check(in: self)
            if held > 3 << 20 { fail(.bound, "n\(home + 1) holds \(held) bytes for two clients") }
            return asked.allSatisfy { greedy.answer($0) != nil }
        }
        network.unblock(from: home, to: ScenarioClient.otherHost)
        for client in [greedy, stalled] { client.close() }
        checkNoElection(of: leaders, since: terms)
        return reached("answer a flood", isAnswered)
            && reached("release the memory for answers", advance(for: Self.healLimit) { held == 0 })
    }
}
