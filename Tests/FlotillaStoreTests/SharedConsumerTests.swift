import FlotillaClient
import FlotillaMachines
import FlotillaWire
import NIOCore
import Synchronization
import TestSupport
import Testing

/// Tests several queue consumers of one client, some of which are stopped or released.
@Suite(.serialized, .timeLimit(.minutes(2)), .realTime) struct SharedConsumerTests {
    private final class Seen: Sendable {
        private let value = Mutex<[Queue.Delivery]>([])
        var all: [Queue.Delivery] { value.withLock { $0 } }
        func add(_ delivery: Queue.Delivery) { value.withLock { $0.append(delivery) } }
    }

    private func withQueue(
        _ body: (FlotillaClient, ClusterClient<Queue>, () async throws -> Void) async throws -> Void
    ) async throws {
        try await withNodes(1) { nodes in
            let client = try await FlotillaClient.connect(to: [nodes[0].store.node.address])
            let name = try ClusterName("jobs")
            let start = { _ = try await client.startCluster(name, machine: "queue", nodes: [nodes[0].store.node.name]) }
            try await start()
            try await body(client, client.cluster(name, of: Queue.self), start)
            await client.shutdown()
        }
    }

    /// Settles a consumer's messages until the queue has no ready or held messages, and returns the deliveries.
    private func work(_ consumer: QueueConsumer, _ jobs: ClusterClient<Queue>) async throws -> [Queue.Delivery] {
        let seen = Seen()
        let loop = Task {
            for try await delivery in consumer {
                seen.add(delivery)
                try await consumer.settle([delivery.id])
            }
        }
        while true {
            guard case .status(let status) = try await jobs.query(.status) else { break }
            if status.ready == 0, status.held == 0 { break }
            // Poll, because a queue sends no event when it becomes empty.
            try await Task.sleep(for: .milliseconds(10))
        }
        loop.cancel()
        return seen.all
    }

    /// With `isCancelled`, `stop` runs in a cancelled task and throws, but the consumer's message must still be given
    /// back.
    @Test(arguments: [false, true]) func `a stopped consumer's unsettled message is delivered once to another consumer`(
        isCancelled: Bool
    ) async throws {
        try await withQueue { _, jobs, _ in
            let busy = try await jobs.consume(prefetch: 10)
            func receiveAndLeave() async throws {
                let leaver = try await jobs.consume(prefetch: 10)
                _ = try await jobs.process(.enqueue(ByteBuffer(string: "job")))
                var iterator = leaver.makeAsyncIterator()
                #expect(try await iterator.next()?.count == 1)
                let stopping = Task {
                    if isCancelled { withUnsafeCurrentTask { $0?.cancel() } }
                    try await leaver.stop()
                }
                let result = await stopping.result
                if isCancelled {
                    #expect(throws: (any Error).self) { try result.get() }
                } else {
                    try result.get()
                }
            }
            try await receiveAndLeave()
            #expect(try await work(busy, jobs).map(\.count) == [2])
        }
    }

    @Test func `two consumers together process each message exactly once`() async throws {
        try await withQueue { _, jobs, _ in
            let (one, other) = (try await jobs.consume(prefetch: 4), try await jobs.consume(prefetch: 4))
            for number in 1...50 { _ = try await jobs.process(.enqueue(ByteBuffer(string: "job \(number)"))) }
            let helper = Task { try await work(other, jobs) }
            let done = try await work(one, jobs) + (try await helper.value)
            #expect(done.count == 50 && Set(done.map(\.id)).count == 50)
        }
    }

    @Test func `a dead letter is not delivered to any consumer`() async throws {
        try await withQueue { _, jobs, _ in
            let busy = try await jobs.consume(prefetch: 10)
            func refuse() async throws {
                let leaver = try await jobs.consume(prefetch: 10)
                _ = try await jobs.process(.enqueue(ByteBuffer(string: "poison")))
                var iterator = leaver.makeAsyncIterator()
                let taken = try #require(try await iterator.next())
                #expect(try await leaver.reject([taken.id]) == 1)
            }
            try await refuse()
            _ = try await jobs.process(.enqueue(ByteBuffer(string: "job")))
            #expect(try await work(busy, jobs).map { String(buffer: $0.body) } == ["job"])
        }
    }

    @Test func `a queue that was deleted and recreated delivers its new messages`() async throws {
        try await withQueue { client, jobs, start in
            for round in 1...3 {
                if round > 1 {
                    try await client.deleteCluster(jobs.name, timeout: .seconds(20))
                    try await start()
                }
                _ = try await jobs.process(.enqueue(ByteBuffer(string: "job \(round)")))
                let done = try await work(try await jobs.consume(prefetch: 10), jobs)
                #expect(done.map { String(buffer: $0.body) } == ["job \(round)"])
            }
        }
    }
}
