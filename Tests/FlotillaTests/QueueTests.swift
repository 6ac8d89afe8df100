import Flotilla
import NIOCore
import TestSupport
import Testing

/// Tests the public API of queues against a real node.
@Suite(.serialized, .timeLimit(.minutes(2)), .realTime) struct QueueTests {
    @Test func `unsettled jobs are redelivered when their loop exits, even if they are still retained`() async throws {
        try await withNode("queue") { node, client in
            let queue = try client.queue("queue")
            for text in ["a", "b", "c"] { try await queue.enqueue(text) }
            var kept: [QueueJob] = []
            for try await job in queue.jobs(prefetch: 3) {
                kept.append(job)
                if kept.count == 2 { break }
            }
            let other = try await anotherClient(of: node)
            var seen: [String] = []
            for try await job in try other.queue("queue").jobs() {
                seen.append("\(job.string) \(job.deliveries)")
                #expect(try await job.settle())
                if seen.count == 3 { break }
            }
            #expect(seen == ["a 2", "b 2", "c 2"])
            #expect(try await !kept[0].settle(), "another has done it")
            await other.shutdown()
        }
    }

    @Test func `a job that is given back is redelivered, and a rejected job becomes a dead letter`() async throws {
        try await withNode("queue") { _, client in
            let queue = try client.queue("queue")
            try await queue.enqueue(json: ["to": "anna"])
            var seen: [Int] = []
            for try await job in queue.jobs(prefetch: 1) {
                seen.append(job.deliveries)
                #expect(try job.json([String: String].self) == ["to": "anna"])
                if seen.count < 3 { #expect(try await job.giveBack(after: .zero)) } else { break }
            }
            #expect(seen == [1, 2, 3])
            for try await job in queue.jobs() {
                #expect(try await job.reject())
                break
            }
            guard case .status(let status) = try await queue.query(.status) else { return }
            #expect(status.ready + status.held == 0 && status.dead == 1)
        }
    }

    @Test func `a shutdown does not count the delivery of a prefetched job that no loop received`() async throws {
        try await withNode { node, client in
            let queue = try await startQueue("once", of: client) { $0.deliveriesMax = 1 }
            for round in 1...10 {
                for text in ["seen", "unseen"] { try await queue.enqueue(text) }
                let other = try await anotherClient(of: node)
                for try await job in try other.queue("once").jobs(prefetch: 4) {
                    try await job.settle()
                    break
                }
                await other.shutdown()
                guard case .status(let status) = try await queue.query(.status) else {
                    throw TooLate(description: "status")
                }
                #expect(status.ready == round && status.dead == 0)
            }
        }
    }

    private func startQueue(
        _ name: String, of client: FlotillaClient, _ change: (inout Queue.Settings) -> Void
    ) async throws -> ClusterClient<Queue> {
        var settings = Queue.Settings()
        change(&settings)
        var buffer = ByteBuffer()
        settings.encode(into: &buffer)
        _ = try await client.startCluster(
            try ClusterName(name), machine: "queue", settings: buffer, nodes: [try NodeName("n1")],
            timeout: .seconds(20))
        return try client.queue(name)
    }

    @Test func `prefetched messages do not become dead letters together with the job before them`() async throws {
        try await withNode { node, client in
            let queue = try await startQueue("fragile", of: client) { $0.deliveriesMax = 1 }
            for text in ["poison", "b", "c"] { try await queue.enqueue(text) }
            for try await job in queue.jobs(prefetch: 3) {
                #expect(job.string == "poison")
                break
            }
            let other = try await anotherClient(of: node)
            var seen: [String] = []
            for try await job in try other.queue("fragile").jobs() {
                seen.append(job.string)
                #expect(try await job.settle())
                if seen.count == 2 { break }
            }
            #expect(seen == ["b", "c"])
            guard case .status(let status) = try await queue.query(.status) else { return }
            #expect(status.dead == 1)
            await other.shutdown()
        }
    }

    @Test func `a delayed message does not hold up a later message`() async throws {
        try await withNode("queue") { _, client in
            let queue = try client.queue("queue")
            try await queue.enqueue("later", delay: .seconds(3_600))
            try await queue.enqueue("now")
            var seen: [String] = []
            for try await job in queue.jobs() {
                seen.append(job.string)
                try await job.settle()
                break
            }
            #expect(seen == ["now"])
        }
    }

    @Test func `a delayed message is delivered after its delay, and a queue's limits can be changed`() async throws {
        try await withNode { _, client in
            let queue = try await startQueue("patient", of: client) { $0.deliveriesMax = 3 }
            let start = ContinuousClock.now
            #expect(try await queue.enqueue("later", key: "1", delay: .milliseconds(300)))
            #expect(try await !queue.enqueue(json: "later", key: "1", delay: .zero))
            var seen: [String] = []
            for try await job in queue.jobs() {
                let waited = ContinuousClock.now - start
                #expect(waited >= .milliseconds(300))
                seen.append(job.string)
                try await job.settle()
                break
            }
            #expect(seen == ["later"])
            try await queue.changeLimits(messagesMax: 1)
            let limits = try await queue.limits()
            #expect(limits.messagesMax == 1 && limits.deliveriesMax == 3)
            try await queue.enqueue("a")
            #expect(await failure { try await queue.enqueue("b") }?.code == .busy)
            for limit in [0, 1 << 40] {
                #expect(await failure { try await queue.changeLimits(messagesMax: limit) }?.code == .invalidArgument)
            }
        }
    }

    @Test func `a duplicate key is enqueued only once, and a full queue rejects messages with busy`() async throws {
        try await withNode { _, client in
            var settings = Queue.Settings()
            settings.messagesMax = 1
            var buffer = ByteBuffer()
            settings.encode(into: &buffer)
            _ = try await client.startCluster(
                try ClusterName("small"), machine: "queue", settings: buffer, nodes: [try NodeName("n1")],
                timeout: .seconds(20))
            let queue = try client.queue("small")
            #expect(try await queue.enqueue("a", key: "1"))
            #expect(try await !queue.enqueue("a", key: "1"))
            let refused = await failure { try await queue.enqueue("b") }
            #expect(refused?.code == .busy && refused?.fate == .notApplied)
            let senseless = await failure { for try await _ in queue.jobs(prefetch: 0) {} }
            #expect(senseless?.code == .invalidArgument)
        }
    }
}
