import Flotilla
import TestSupport
import Testing

/// Tests applications that use only the public `Flotilla` module, while node processes are killed.
@Suite(.serialized, .realProcesses) struct ApplicationTests {
    private static let rounds = 3
    private static let writers = 16

    /// Starts three nodes and a cluster with members on all of them.
    private func withCluster<Machine: StateMachine>(
        _ name: String, of machine: Machine.Type,
        _ body: (LocalCluster, FlotillaClient, ClusterClient<Machine>) async throws -> Void
    ) async throws {
        try await LocalCluster.with(3) { nodes in
            let names = try nodes.names.map(\.description)
            let operations = try await nodes.client()
            _ = try await operations.create(name, machine: name, of: machine, on: names)
            await operations.shutdown()
            try await nodes.waitForAgreement(in: name)
            // The application has only the `write` permission on its cluster, so its `create` call must return the
            // existing cluster.
            let client = try await nodes.client(as: .app, timeout: .seconds(60))
            let cluster = try await client.create(name, machine: name, of: machine)
            try await body(nodes, client, cluster)
            await client.shutdown()
        }
    }

    @Test(.certificates) func `leader kills lose no update, and a listing returns every key`() async throws {
        try await withCluster("kv", of: KeyValue.self) { nodes, _, kv in
            for round in 0..<Self.rounds {
                let leader = try await leaderNode(of: kv)
                try await withThrowingTaskGroup(of: Void.self) { group in
                    for writer in 0..<Self.writers {
                        group.addTask {
                            try await kv.update("sum") { String((Int($0?.string ?? "") ?? 0) + 1) }
                            try await kv.put("key:\(round):\(10 + writer)", json: [round, writer])
                        }
                    }
                    try await nodes[leader].killed()
                    try await group.waitForAll()
                }
                try await nodes.restart(leader)
            }
            #expect(try await kv.get("sum")?.string == "\(Self.rounds * Self.writers)")
            let wanted = (0..<Self.rounds).flatMap { round in
                (0..<Self.writers).map { "key:\(round):\(10 + $0)" }
            }
            var keys: [String] = []
            for try await item in kv.list(prefix: "key:") { keys.append(item.key.string) }
            #expect(keys == wanted)
            var last: [[Int]] = []
            for try await item in kv.list(prefix: "key:2:", limit: 1) { last.append(try item.json()) }
            #expect(last == [[2, 0]])
        }
    }

    @Test func `another worker completes abandoned jobs, even after the leader is killed`() async throws {
        try await withCluster("queue", of: Queue.self) { nodes, client, queue in
            let all = (10..<40).map { "job \($0)" }
            for job in all { #expect(try await queue.enqueue(job, key: job)) }
            var done: [String] = []
            for try await job in queue.jobs(prefetch: 8) {
                if done.count == 5 { break }
                if try await job.settle() { done.append(job.string) }
            }
            let leader = try await leaderNode(of: queue)
            try await nodes[leader].killed()
            let other = try await nodes.client(as: .app, timeout: .seconds(60))
            for try await job in try other.queue("queue").jobs(prefetch: 8) {
                if try await job.settle() { done.append(job.string) }
                if done.count == all.count { break }
            }
            #expect(done.sorted() == all, "each is done once")
            await other.shutdown()
            try await nodes.restart(leader)
        }
    }
}
