import FlotillaMachine
import FlotillaMachines
import FlotillaTestNode
import FlotillaWire
import NIOCore
import Synchronization
import TestSupport
import Testing

@testable import FlotillaClient

/// Tests subscription commands that the queue applies without a timely reply, as when the cluster commits a command
/// after a temporary loss of quorum.
@Suite(.timeLimit(.minutes(1)), .realTime) struct QueueLostAnswerTests {
    // The first byte of each encoded queue command, which identifies its kind.
    private static let subscribe: UInt8 = 2
    private static let unsubscribe: UInt8 = 3
    private static let giveBack: UInt8 = 5
    private static let giveBackLater: UInt8 = 12

    /// Configures the client so that commands time out quickly, before the client looks for another leader.
    private static func isSoonGivenUp(_ configuration: inout ClientConfiguration) {
        configuration.timeout = .seconds(1)
        configuration.suspicionTimeout = .seconds(10)
    }

    /// Returns the script of a queue that applies all commands. `isLost` decides from a command's first byte whether
    /// the reply is dropped.
    private func queue(
        of cluster: TestCluster, losing isLost: @escaping @Sendable (UInt8) -> Bool
    ) -> TestNode.Script {
        let leader = TestLeader(Queue(), of: cluster, on: cluster.nodes[0])
        return { received in
            let reactions = leader.react(to: received)
            return received.commands.compactMap(\.kind).contains(where: isLost) ? [] : reactions
        }
    }

    private func status(of jobs: ClusterClient<Queue>) async throws -> Queue.Status {
        guard case .status(let status) = try await jobs.query(.status) else {
            throw FlotillaError(.internalError, "the queue does not say how it is")
        }
        return status
    }

    /// Returns a frame that delivers message 1 once for each delivery count in `counts`, followed by the message with
    /// the ID `next`.
    private func deliveries(
        _ counts: UInt32..., next: UInt64? = nil, since: LogIndex = .zero, in bench: Bench
    ) -> ByteBuffer {
        var list: [(id: UInt64, count: UInt32)] = counts.map { (1, $0) }
        if let next { list.append((next, 1)) }
        let events = list.map { id, count -> SessionEvents.Event in
            var bytes = ByteBuffer()
            var message = Queue.Deliveries(list: [Queue.Delivery(id: id, count: count, body: ByteBuffer(string: "job"))]
            )
            message.since = since
            message.encode(into: &bytes)
            return .message(bytes, [])
        }
        let frame = SessionEvents(server: bench.cluster.uid(bench.nodes[0]), session: SessionID(1), events: events)
        var buffer = ByteBuffer()
        buffer.writeFrame(.sessionEvents) { frame.encode(into: &$0) }
        return buffer
    }

    @Test func `a new consumer is subscribed even if the previous unsubscribe got no reply`()
        async throws
    {
        try await Bench.with(Self.isSoonGivenUp) { cluster in
            [queue(of: cluster) { $0 == Self.unsubscribe }]
        } _: { bench in
            let jobs = bench.client.cluster(bench.cluster.name, running: nil, of: Queue.self)
            let first = try await jobs.consume(prefetch: 10)
            #expect(await code { try await first.stop() } == .outcomeUnknown)
            // Retry `consume` until it succeeds, like a worker that restarts after an error.
            var second: QueueConsumer?
            while second == nil { second = try? await jobs.consume(prefetch: 10) }
            let found = try await status(of: jobs)
            #expect(found.consumers == 1, "the worker waits for messages that the queue will never send")
            withExtendedLifetime((first, second)) {}
        }
    }

    @Test func `a delivery from before the last unsubscribe is not passed to a new consumer`() async throws {
        try await Bench.with { cluster in
            [cluster.leads(Queue())]
        } _: { bench in
            let jobs = bench.client.cluster(bench.cluster.name, running: nil, of: Queue.self)
            let before = try await jobs.process(.resume).index
            try await jobs.consume(prefetch: 10).stop()
            let after = try await jobs.process(.resume).index
            let worker = try await jobs.consume(prefetch: 10)
            await bench.nodes[0].broadcast(deliveries(1, since: before, in: bench))
            await bench.nodes[0].broadcast(deliveries(next: 9, since: after, in: bench))
            #expect(try await next(worker)?.id == 9)
        }
    }

    @Test func `a queue assigns no messages to a client whose only consume call failed`() async throws {
        try await Bench.with(Self.isSoonGivenUp) { cluster in
            [queue(of: cluster) { $0 == Self.subscribe }]
        } _: { bench in
            let jobs = bench.client.cluster(bench.cluster.name, running: nil, of: Queue.self)
            #expect(await code { _ = try await jobs.consume(prefetch: 10) } == .outcomeUnknown)
            // Wait until the client has removed the subscription, and has no more commands to send for it.
            let client = bench.client
            try await bench.clientHas { _, _ in client.queueSubscriptions.withLock { $0.isEmpty } }
            _ = try await jobs.process(.enqueue(ByteBuffer(string: "job")))
            let found = try await status(of: jobs)
            #expect(found.consumers == 0)
            #expect(found.ready == 1 && found.held == 0, "the job is with a client that has no worker")
        }
    }

    /// The queue must count the delivery first. Otherwise a message that crashes its worker immediately would never
    /// become a dead letter.
    @Test func `a consumer gets a second message only once the queue will count that delivery`() async throws {
        let (first, losses) = (Counted(1), Counted(1))
        try await Bench.with(Self.isSoonGivenUp) { cluster in
            [queue(of: cluster) { $0 == Self.subscribe && !first.countDown() && losses.countDown() }]
        } _: { bench in
            let jobs = bench.client.cluster(bench.cluster.name, running: nil, of: Queue.self)
            let worker = try await jobs.consume(prefetch: 10)
            let known = bench.client.queueSubscriptions.withLock { $0[jobs.name] }
            let shared = try #require(known)
            await bench.nodes[0].broadcast(deliveries(1, next: 9, in: bench))
            #expect(try await next(worker)?.id == 1)
            #expect(try await next(worker)?.id == 9)
            let working = shared.state.withLock { $0.subscribed?.working }
            #expect(working == 2)
            withExtendedLifetime(worker) {}
        }
    }

    @Test func `a message that is given back reaches another consumer even if the reply was lost`() async throws {
        let losses = Counted(1)
        try await Bench.with(Self.isSoonGivenUp) { cluster in
            [queue(of: cluster) { $0 == Self.giveBack && losses.countDown() }]
        } _: { bench in
            let jobs = bench.client.cluster(bench.cluster.name, running: nil, of: Queue.self)
            let first = try await jobs.consume(prefetch: 10)
            let second = try await jobs.consume(prefetch: 10)
            _ = try await jobs.process(.enqueue(ByteBuffer(string: "job")))
            await bench.nodes[0].broadcast(deliveries(1, in: bench))
            let job = try #require(try await next(first))
            #expect(await code { _ = try await first.giveBack([job.id]) } == .outcomeUnknown)
            await bench.nodes[0].broadcast(deliveries(2, in: bench))
            #expect(try await next(second)?.count == 2)
            withExtendedLifetime((first, second)) {}
        }
    }

    @Test func `a delayed giveBack throws unsupported on an older queue version`() async throws {
        let refusals = Counted(1)
        try await Bench.with { cluster in
            let leads = cluster.leads(Queue())
            return [
                { received in
                    guard let item = received.commands.first, item.kind == Self.giveBackLater else {
                        return leads(received)
                    }
                    if refusals.countDown() {
                        return [cluster.rejections([item], .unsupported, from: cluster.nodes[0])]
                    }
                    var reply = ByteBuffer()
                    Queue.Reply.done(count: 1).encode(into: &reply)
                    return [cluster.results([(item.correlation, 9, reply)], from: cluster.nodes[0])]
                }
            ]
        } _: { bench in
            let worker = try await bench.client.cluster(bench.cluster.name, running: nil, of: Queue.self).consume(
                prefetch: 1)
            await bench.nodes[0].broadcast(deliveries(1, in: bench))
            #expect(try await next(worker)?.id == 1)
            #expect(await code { _ = try await worker.giveBack([1], after: .seconds(1)) } == .unsupported)
            #expect(try await worker.giveBack([1], after: .seconds(1)) == 1)
        }
    }

    @Test func `a message that is given back twice after a lost reply goes to only one consumer`() async throws {
        let losses = Counted(1)
        try await Bench.with(Self.isSoonGivenUp) { cluster in
            [queue(of: cluster) { $0 == Self.giveBack && losses.countDown() }]
        } _: { bench in
            let node = bench.nodes[0]
            let jobs = bench.client.cluster(bench.cluster.name, running: nil, of: Queue.self)
            let first = try await jobs.consume(prefetch: 10)
            let second = try await jobs.consume(prefetch: 10)
            let third = try await jobs.consume(prefetch: 10)
            _ = try await jobs.process(.enqueue(ByteBuffer(string: "job")))
            await node.broadcast(deliveries(1, in: bench))
            #expect(try await next(first)?.count == 1)
            #expect(await code { try await first.stop() } == .outcomeUnknown)
            // Wait until the client has resent `giveBack`. The queue has then applied it twice, and has redelivered the
            // job to this client each time.
            await node.wait { received in
                received.flatMap(\.commands).count(where: { $0.kind == Self.giveBack }) == 2
            }
            async let one = next(second)
            async let other = next(third)
            let known = bench.client.queueSubscriptions.withLock { $0[jobs.name] }
            let shared = try #require(known)
            try await bench.clientHas { _, _ in shared.state.withLock { $0.waiting.count } == 2 }
            await node.broadcast(deliveries(2, 3, next: 9, in: bench))
            let taken = try await [one, other].compactMap { $0?.id }
            #expect(taken.sorted() == [1, 9], "two workers have the same job")
            withExtendedLifetime((first, second, third)) {}
        }
    }
}

private func next(_ consumer: QueueConsumer) async throws -> Queue.Delivery? {
    var iterator = consumer.makeAsyncIterator()
    return try await iterator.next()
}

extension Received.Item {
    /// The first byte of a command to a queue, which is its kind.
    fileprivate var kind: UInt8? {
        let payload = payload
        return payload.getInteger(at: payload.readerIndex)
    }
}
