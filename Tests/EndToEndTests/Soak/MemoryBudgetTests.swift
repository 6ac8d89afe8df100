import Flotilla
import Foundation
import NIOCore
import TestSupport
import Testing

/// Runs twenty trees, a long queue and a writer that fills all available memory, on nodes that are limited to 1 GiB. A
/// node that exceeds the limit is killed, and the test fails.
@Suite(.enabled(if: isSoakingMemory, "'make soak' runs it"), .realProcesses, .requiresLinux)
@MainActor final class MemoryBudgetTests {
    private nonisolated static let limit = 1 << 30
    private var nodes: [NodeProcess] = []
    private var peak = 0
    private var smallCommands = 0
    private var longestWait = Duration.zero
    private var isOver = false

    @Test nonisolated func `nodes stay within their memory, and small clusters keep working`() async throws {
        let flags = [
            "--memory-max-bytes", "\(Self.limit)", "--wal-max-size-bytes", "\(64 << 20)", "--command-max-bytes",
            "\(8 << 20)",
            "--keep-discarded-days", "0",
        ]
        try await LocalCluster.with(3, flags: flags) { fleet in
            await watch(fleet.nodes)
            let client = try await fleet.client(timeout: .seconds(120))
            let quiet = try await fleet.client(timeout: .seconds(60))
            var trees: [Hoard] = []
            for number in 0..<20 {
                trees.append(try await Hoard("t\(number)", of: "tree", by: client, on: fleet.names))
            }
            try await Hoard("deep", of: "queue", by: client, on: fleet.names).store(0..<300_000, bytes: 200)
            async let killer: Void = killAboveLimit()
            async let small: Void = useSmallTree(by: quiet)
            let end = await ContinuousClock.now + .seconds(SoakStage.seconds)
            for round in 0... {
                try await overwrite(trees)
                try await fillAndDelete(in: round, fleet, client)
                if ContinuousClock.now > end { break }
            }
            await finish()
            _ = try await (killer, small)
            #expect(try fleet.printedLines.filter { $0.contains("does not fit") } == [])
            await client.shutdown()
            await quiet.shutdown()
        }
    }

    /// Overwrites 40 MB of keys until 600 MB of history have been written. Every put must eventually succeed.
    private nonisolated func overwrite(_ trees: [Hoard]) async throws {
        try await withThrowingDiscardingTaskGroup { group in
            for tree in trees {
                group.addTask {
                    let stored = try await tree.store(0..<1_500, bytes: 20_000, keys: 100)
                    #expect(stored.count == 1_500)
                }
            }
        }
    }

    private nonisolated func fillAndDelete(in round: Int, _ fleet: LocalCluster, _ client: FlotillaClient) async throws
    {
        let kinds = [("tree", 1_100_000), ("queue", 60), ("kv", 1_000), ("tree", 100), ("tree", 33_000)]
        let (machine, bytes) = kinds[round % kinds.count]
        let greedy = try await Hoard("greedy\(round)", of: machine, by: client, on: fleet.names)
        // In every third round, kill one node while the cluster grows, so that the node has to catch up from a
        // snapshot.
        let absent = round % 3 == 1 ? fleet.nodes[round / 3 % 3] : nil
        try await absent?.killed()
        let stored = try await greedy.store(0..<Int.max, bytes: bytes)
        #expect(stored.count * (bytes + 400) > 250 << 20)
        if let absent {
            try await fleet.restart(absent.name)
        } else if round % 3 == 2 {
            try await fleet.killAndRestartAll()
        }
        await watch(fleet.nodes)
        try await greedy.delete(0..<stored.end, bytes: bytes, step: 2)
        let deleted = ContinuousClock.now
        let more = stored.end..<stored.end + stored.count / 4
        #expect(try await greedy.store(more, bytes: bytes).count == more.count)
        let took = ContinuousClock.now - deleted
        #expect(took < .seconds(120))
        print(
            "\(machine) took \(stored.count) of \(bytes) bytes, a quarter more \(took) after the deletes; peak \(await peak >> 20) MiB"
        )
        try await client.deleteCluster(greedy.name)
        _ = try await eventually("room again") { () -> Bool? in
            for node in try fleet.names {
                if try await client.overview(of: node).servers.contains(where: { "\($0.cluster)" == greedy.name }) {
                    return nil
                }
            }
            return true
        }
    }

    private func watch(_ processes: [NodeProcess]) { nodes = processes }

    private func killAboveLimit() async throws {
        while !isOver {
            for node in nodes {
                let bytes = node.memory.peak
                peak = max(peak, bytes)
                guard bytes > Self.limit else { continue }
                Issue.record("\(node.name) has taken \(bytes >> 20) MiB")
                try await node.killed()
            }
            // Polling at this interval misses no spike, because the kernel records the peak memory.
            try await Task.sleep(for: .milliseconds(100))
        }
    }

    /// Uses a small tree continuously while memory is scarce. Every put and read must succeed, and the tree's lease
    /// must not expire.
    private func useSmallTree(by client: FlotillaClient) async throws {
        let tree = try await client.create("small", of: Tree.self)
        let lease = Tree.Lease(id: 1)
        try await tree.process(.grant(lease, seconds: 10))
        while !isOver {
            let start = ContinuousClock.now
            try await tree.process(.keepAlive([lease]))
            try await tree.put("/count", "\(smallCommands)", lifetime: .lease(lease))
            #expect(try await tree.get("/count")?.string == "\(smallCommands)")
            longestWait = max(longestWait, .now - start)
            smallCommands += 1
            // Pause to simulate a client with little load.
            try await Task.sleep(for: .milliseconds(100))
        }
    }

    private func finish() {
        isOver = true
        #expect(peak > 0, "the memory of the nodes could not be read")
        print("peak \(peak >> 20) MiB; \(smallCommands) puts in the small tree, the slowest in \(longestWait)")
    }
}
