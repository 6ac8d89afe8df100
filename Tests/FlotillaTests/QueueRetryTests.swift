import Flotilla
import NIOCore
import TestSupport
import Testing

/// Delayed redeliveries and dead letters, with a real node.
@Suite(.serialized, .timeLimit(.minutes(2)), .realTime) struct QueueRetryTests {
    private func status(of queue: ClusterClient<Queue>) async throws -> Queue.Status? {
        if case .status(let status) = try await queue.query(.status) { status } else { nil }
    }

    @Test func `jobs that are given back during a short outage succeed after the backoff`() async throws {
        try await withNode("queue") { _, client in
            let mails = try client.queue("queue")
            for number in 1...5 { try await mails.enqueue(json: number) }
            var outageEnd: ContinuousClock.Instant?
            var sent = 0
            for try await job in mails.jobs(prefetch: 4) {
                try #require(job.deliveries <= 2)
                // Start the outage with the first job, so that it cannot end while the worker is still subscribing.
                let now = ContinuousClock.now
                let recovery = outageEnd ?? now.advanced(by: .milliseconds(900))
                outageEnd = recovery
                if now < recovery { try await job.giveBack() } else if try await job.settle() { sent += 1 }
                if sent == 5 { break }
            }
            #expect(sent == 5)
        }
    }

    @Test func `giveBack delays only the messages that the consumer has received`() async throws {
        try await withNode("queue") { _, client in
            let queue = try client.queue("queue")
            for text in ["a", "b", "c"] { try await queue.enqueue(text) }
            let consumer = try await queue.consume(prefetch: 3)
            var deliveries = consumer.makeAsyncIterator()
            #expect(try await deliveries.next()?.id == 1)
            #expect(try await consumer.giveBack([1, 2], after: .seconds(Int64.max)) == 1)
            #expect(try await consumer.giveBack([3]) == 0)
            #expect(try await deliveries.next()?.id == 2)
            #expect(try await consumer.giveBack([2], after: .seconds(-1)) == 1)
            try await consumer.stop()
            let status = try await status(of: queue)
            #expect(status?.delayed == 1 && status?.ready == 2)
        }
    }

    @Test func `dead letters are listed across pages, and requeued across batches`() async throws {
        try await withNode("queue") { _, client in
            let queue = try client.queue("queue")
            let bodies = (1...3).map { ByteBuffer(repeating: $0, count: 600_000) }
            for body in bodies { try await queue.enqueue(body) }
            try await queue.process(.reject([1, 2, 3]))
            let letters = try await queue.deadLetters().reduce(into: []) { $0.append($1) }
            #expect(letters.map(\.id) == [1, 2, 3] && letters.map(\.content) == bodies)
            #expect(try await queue.requeueDeadLetters(Array(3...5_000) + [1]) == 2)
            #expect(try await queue.deadLetters().reduce(into: []) { $0.append($1.id) } == [2])
            #expect(try await status(of: queue)?.ready == 2)
        }
    }

    @Test func `an interrupted listing of dead letters throws`() async throws {
        try await withNode("queue") { _, client in
            let queue = try client.queue("queue")
            try await queue.enqueue("a")
            try await queue.process(.reject([1]))
            let error = await failure { for try await _ in queue.deadLetters() { await client.shutdown() } }
            #expect(error?.code == .shuttingDown)
        }
    }
}
