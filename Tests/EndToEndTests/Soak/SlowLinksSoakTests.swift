import Flotilla
import TestSupport
import Testing

/// Runs 200 clusters on links of 20 Mbit/s with a round trip of 20 ms. The test checks byte counts instead of
/// latencies, so a busy host can't make it fail.
@Suite(.realProcesses, .requiresOptimisedBuild, .requiresLinux) @MainActor struct SlowLinksSoakTests {
    private static let flags = [
        "--command-max-bytes", "1048576", "--wal-max-size-bytes", "16777216", "--memory-table-max-bytes", "134217728",
        "--snapshot-interval-bytes", "1048576", "--log-tail-entries", "64", "--disk-hang-limit-seconds", "300",
    ]
    private static let memoryLimit = 640 << 20

    @Test func `traffic and queues return to idle after each burst, even if a host was partitioned`() async throws {
        try await SoakStage.with("slow links") { stage in
            stage.network.shapeLinks(SoakLine.Shape(bytesPerSecond: 2_500_000, delay: .milliseconds(10)))
            try await stage.startNodes(3, settings: Self.flags)
            try await run(["cluster", "start", "k", "--members", "n1,n2,n3", "--count", "200"], on: stage)
            try await run(["cluster", "start", "quiet", "--members", "n1,n2,n3", "--machine", "counter"], on: stage)
            let counter = try stage.makeClient(preferring: 0).counter("quiet")
            stage.startClock()
            try await stage.run(
                [{ try await loadInRounds(on: stage) }],
                checking: [{ try await count(with: counter, on: stage) }, { try checkMemory(on: stage) }])
            #expect(stage.journal.successes(of: "quiet command") > 0)
        }
    }

    private func run(_ arguments: [String], on stage: SoakStage) async throws {
        let commands = SoakCommandLine(stage: stage, user: "greedy client")
        let options = ["--endpoints", commands.endpoints, "--timeout", "150"]
        let outcome = try await commands.noted("flotilla", arguments, options: options)
        guard outcome.succeeded else { throw SoakFailure("\(outcome)", about: arguments[0]) }
    }

    private func loadInRounds(on stage: SoakStage) async throws {
        var random = stage.makeRandom()
        let bench = [
            "bench", "--cluster", "k", "--clusters", "200", "--keys", "20", "--value-size", "4096", "--warm-up", "0",
        ]
        let puts: SoakStage.Work = { try await run(bench + ["--in-flight", "5000", "--seconds", "4"], on: stage) }
        let gets: SoakStage.Work = {
            try await run(bench + ["--in-flight", "2000", "--seconds", "2", "--mix", "get"], on: stage)
        }
        repeat {
            let node = stage.nodes[Int.random(in: 0..<3, using: &random)]
            try await checkTraffic(of: [puts], on: stage)
            try await checkTraffic(of: [puts, gets, { try await silence(node, on: stage) }], on: stage)
        } while !stage.isTimeUp
    }

    private func silence(_ node: SoakNode, on stage: SoakStage) async throws {
        // Let the load run for two seconds, and then partition the node for five seconds.
        try await Task.sleep(for: .seconds(2))
        stage.journal.note("fault: \(node.name) falls silent")
        stage.network.cut(node.ports.relay, .fromAll)
        try await Task.sleep(for: .seconds(5))
        stage.network.reconnect(node.ports.relay)
        stage.journal.count("silent host")
    }

    /// Runs `load`, and checks that each command is sent to its two followers only about once. Afterwards, all nodes
    /// must have caught up, and their traffic must drop to almost nothing.
    private func checkTraffic(of load: [SoakStage.Work], on stage: SoakStage) async throws {
        func commandBytes() async throws -> Int {
            try await overviews(on: stage).flatMap(\.servers).reduce(0) { $0 + $1.values["command_bytes_total"] }
        }
        let (sentBefore, takenBefore) = (stage.network.bytesBetweenNodes, try await commandBytes())
        let check: SoakStage.Work = {
            let (sent, taken) = (stage.network.bytesBetweenNodes - sentBefore, try await commandBytes() - takenBefore)
            guard sent > 3 * taken + (16 << 20) else { return }
            throw SoakFailure("the nodes have exchanged \(sent) bytes for \(taken) bytes of commands", about: "peer")
        }
        try await stage.run(load, checking: [check])
        var last = 0
        try await stage.journal.wait(until: "traffic and queues fall back", about: "peer", every: .seconds(1)) {
            try await check()
            let nodes = try await overviews(on: stage)
            let indexes = nodes.map { $0.servers.filter { $0.machine == "kv" }.map { $0.values["applied_index"] } }
            let held = nodes.map { $0.values["answer_bytes"] + $0.values["worst_peer_queued_bytes"] }
            let total = stage.network.bytesBetweenNodes
            return total - exchange(&last, with: total) < 50_000 && Set(indexes).count == 1
                && held.allSatisfy { $0 < 16_384 }
        }
        stage.journal.count("burst")
    }

    private func overviews(on stage: SoakStage) async throws -> [NodeOverview] {
        var overviews: [NodeOverview] = []
        for node in stage.nodes { overviews.append(try await node.overview()) }
        return overviews
    }

    /// Increments the lightly loaded counter cluster, and checks that the command succeeds and is applied exactly once.
    private func count(with counter: ClusterClient<Counter>, on stage: SoakStage) async throws {
        let value = try await counter.add(1, timeout: SoakJournal.timeout)
        stage.journal.count("quiet command")
        let expected = stage.journal.successes(of: "quiet command")
        guard value == expected else { throw SoakFailure("the counter is \(value), not \(expected)", about: "quiet") }
    }

    private func checkMemory(on stage: SoakStage) throws {
        for node in stage.nodes where SoakUsage.memory(of: node) > Self.memoryLimit {
            throw SoakFailure("\(node.name) takes \(SoakUsage.memory(of: node)) bytes of memory", about: node.name)
        }
    }
}

extension [NamedValue] {
    fileprivate subscript(name: String) -> Int { Int(first { $0.name == name }?.value ?? 0) }
}
