import FlotillaClient
import FlotillaMachines
import FlotillaWire
import NIOCore
import TestSupport
import Testing

/// Tests a client in which one worker holds a long job while another worker processes thousands of short jobs.
@Suite(.serialized, .timeLimit(.minutes(4)), .realTime) struct BusyWorkerTests {
    private func add(_ count: Int, _ text: String, to jobs: ClusterClient<Queue>) async throws {
        try await withThrowingTaskGroup(of: Void.self) { group in
            for _ in 0..<count {
                group.addTask {
                    _ = try await jobs.process(.enqueue(ByteBuffer(string: text)), timeout: .seconds(60))
                }
            }
            try await group.waitForAll()
        }
    }

    @Test func `a worker with a long job receives the remaining message after the other worker stops`() async throws {
        try await withNodes(1) { nodes in
            let client = try await FlotillaClient.connect(to: [nodes[0].store.node.address])
            let name = try ClusterName("jobs")
            _ = try await client.startCluster(name, machine: "queue", nodes: [nodes[0].store.node.name])
            let jobs = client.cluster(name, of: Queue.self)
            let busy = try await jobs.consume(prefetch: 4_096)
            let quick = try await jobs.consume(prefetch: 4_096)
            try await add(1, "long", to: jobs)
            let long = try #require(try await next(busy, within: .seconds(10)))
            var iterator = quick.makeAsyncIterator()
            for _ in 1...3 {
                try await add(4_000, "short", to: jobs)
                var done: [UInt64] = []
                while done.count < 4_000 {
                    let delivery = try #require(try await iterator.next())
                    done.append(delivery.id)
                }
                #expect(try await quick.settle(done) == 4_000)
            }
            try await add(1, "last", to: jobs)
            try await quick.stop()
            #expect(try await busy.settle([long.id]) == 1)
            let last = try await next(busy, within: .seconds(10))
            let answer = try await jobs.query(.status)
            #expect(last.map { String(buffer: $0.body) } == "last", "the queue says: \(answer)")
            await client.shutdown()
        }
    }
}
