import FlotillaMachine
import FlotillaMachines
import FlotillaTestNode
import FlotillaWire
import NIOCore
import Synchronization
import TestSupport
import Testing

@testable import FlotillaClient

/// A queue carries out a command about a client's consumers, but the answer does not arrive in time: its cluster had no
/// majority for a while, and committed the command afterwards.
@Suite(.timeLimit(.minutes(1)), .realTime) struct QueueLostAnswerTests {
    // The first bytes of commands.
    private static let subscribe: UInt8 = 2
    private static let unsubscribe: UInt8 = 3
    private static let giveBack: UInt8 = 5
    private static let giveBackLater: UInt8 = 12

    /// Commands time out soon, and before the client looks for another leader.
    private static func isSoonGivenUp(_ configuration: inout ClientConfiguration) {
        configuration.timeout = .seconds(1)
        configuration.suspicionTimeout = .seconds(10)
    }

    /// A queue that carries out all commands. `isLost` decides by a command's first byte whether its answer is lost.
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

    /// A frame with deliveries, as a queue sends it to the client's session.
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

    @Test func `a worker is subscribed even if the last one's unsubscribe was not answered`()
        async throws
    {
        try await Bench.with(Self.isSoonGivenUp) { cluster in
            [queue(of: cluster) { $0 == Self.unsubscribe }]
        } _: { bench in
            let jobs = bench.client.cluster(bench.cluster.name, of: Queue.self)
            let first = try await jobs.consume(prefetch: 10)
            #expect(await code { try await first.stop() } == .outcomeUnknown)
            // As a worker does that starts again after an error.
            var second: QueueConsumer?
            while second == nil { second = try? await jobs.consume(prefetch: 10) }
            let found = try await status(of: jobs)
            #expect(found.consumers == 1, "the worker waits for messages that the queue will never send")
            withExtendedLifetime((first, second)) {}
        }
    }

    @Test func `a delivery from before a worker has left is not given to the next one`() async throws {
        try await Bench.with { cluster in
            [cluster.leads(Queue())]
        } _: { bench in
            let jobs = bench.client.cluster(bench.cluster.name, of: Queue.self)
            let before = try await jobs.process(.resume).index
            try await jobs.consume(prefetch: 10).stop()
            let after = try await jobs.process(.resume).index
            let worker = try await jobs.consume(prefetch: 10)
            await bench.nodes[0].broadcast(deliveries(1, since: before, in: bench))
            await bench.nodes[0].broadcast(deliveries(next: 9, since: after, in: bench))
            #expect(try await next(worker)?.id == 9)
        }
    }

    @Test func `a queue gives nothing to a client whose only worker could not begin`() async throws {
        try await Bench.with(Self.isSoonGivenUp) { cluster in
            [queue(of: cluster) { $0 == Self.subscribe }]
        } _: { bench in
            let jobs = bench.client.cluster(bench.cluster.name, of: Queue.self)
            #expect(await code { _ = try await jobs.consume(prefetch: 10) } == .outcomeUnknown)
            // The client has no consumers any more, and has nothing more to send to the queue.
            let client = bench.client
            try await bench.clientHas { _, _ in client.queueSubscriptions.withLock { $0.isEmpty } }
            _ = try await jobs.process(.enqueue(ByteBuffer(string: "job")))
            let found = try await status(of: jobs)
            #expect(found.consumers == 0)
            #expect(found.ready == 1 && found.held == 0, "the job is with a client that has no worker")
        }
    }

    /// Otherwise a message that kills its worker at once would never become a dead letter.
    @Test func `a worker gets a second message once the queue knows that it counts`() async throws {
        let (first, losses) = (Counted(1), Counted(1))
        try await Bench.with(Self.isSoonGivenUp) { cluster in
            [queue(of: cluster) { $0 == Self.subscribe && !first.countDown() && losses.countDown() }]
        } _: { bench in
            let jobs = bench.client.cluster(bench.cluster.name, of: Queue.self)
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

    @Test func `what a worker gives back goes to another even if the answer was lost`() async throws {
        let losses = Counted(1)
        try await Bench.with(Self.isSoonGivenUp) { cluster in
            [queue(of: cluster) { $0 == Self.giveBack && losses.countDown() }]
        } _: { bench in
            let jobs = bench.client.cluster(bench.cluster.name, of: Queue.self)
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

    /// A leader of an earlier release answers `malformed`, and a current leader answers `unsupported`.
    @Test(arguments: [FlotillaError.Code.malformed, .unsupported])
    func `a chosen delay is refused until the version is raised`(refusal: FlotillaError.Code) async throws {
        let refusals = Counted(1)
        try await Bench.with { cluster in
            let leads = cluster.leads(Queue())
            return [
                { received in
                    guard let item = received.commands.first, item.kind == Self.giveBackLater else {
                        return leads(received)
                    }
                    if refusals.countDown() { return [cluster.rejections([item], refusal, from: cluster.nodes[0])] }
                    var reply = ByteBuffer()
                    Queue.Reply.done(count: 1).encode(into: &reply)
                    return [cluster.results([(item.correlation, 9, reply)], from: cluster.nodes[0])]
                }
            ]
        } _: { bench in
            let worker = try await bench.client.cluster(bench.cluster.name, of: Queue.self).consume(prefetch: 1)
            await bench.nodes[0].broadcast(deliveries(1, in: bench))
            #expect(try await next(worker)?.id == 1)
            #expect(await code { _ = try await worker.giveBack([1], after: .seconds(1)) } == .unsupported)
            #expect(try await worker.giveBack([1], after: .seconds(1)) == 1)
        }
    }

    @Test func `a message that is given back twice after a lost answer goes to one worker`() async throws {
        let losses = Counted(1)
        try await Bench.with(Self.isSoonGivenUp) { cluster in
            [queue(of: cluster) { $0 == Self.giveBack && losses.countDown() }]
        } _: { bench in
            let node = bench.nodes[0]
            let jobs = bench.client.cluster(bench.cluster.name, of: Queue.self)
            let first = try await jobs.consume(prefetch: 10)
            let second = try await jobs.consume(prefetch: 10)
            let third = try await jobs.consume(prefetch: 10)
            _ = try await jobs.process(.enqueue(ByteBuffer(string: "job")))
            await node.broadcast(deliveries(1, in: bench))
            #expect(try await next(first)?.count == 1)
            #expect(await code { try await first.stop() } == .outcomeUnknown)
            // The client repeats `giveBack`, so the queue has done it twice, and has given the job to this client each
            // time.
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
