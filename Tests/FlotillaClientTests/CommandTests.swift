import Dispatch
import FlotillaClient
import FlotillaMachine
import FlotillaTestNode
import FlotillaWire
import NIOCore
import TestSupport
import Testing

@Suite("Commands and queries", .realTime, .serialized)
struct CommandTests {
    @Test("A command is applied once, and its result has the index, the term and the leader")
    func simple() async throws {
        try await Bench.with { cluster in
            [cluster.leads(Adder())]
        } _: { bench in
            let result = try await bench.adder.process(5)
            #expect(result.reply == 5)
            #expect(result.index == 1)
            #expect(result.term == 1)
            #expect(result.leader?.description == "kv@n1")
            #expect(bench.nodes[0].commands.count == 1)
        }
    }

    @Test("Concurrent commands are batched into frames", .timeLimit(.minutes(1)))
    func batching() async throws {
        try await Bench.with { cluster in
            [cluster.leads(Adder())]
        } _: { bench in
            _ = try await bench.adder.process(1)
            let before = await bench.client.counters()
            // Block the event loop until the last task has started. A loop that gets the processor after every
            // submission would correctly send each command in its own frame.
            let (others, haveStarted) = (Counted<Int>(1_999), DispatchSemaphore(value: 0))
            bench.client.eventLoop.execute { haveStarted.wait() }
            try await withThrowingTaskGroup(of: Void.self) { group in
                for _ in 0..<2_000 {
                    group.addTask {
                        if !others.countDown() { haveStarted.signal() }
                        _ = try await bench.adder.process(1)
                    }
                }
                try await group.waitForAll()
            }
            let after = await bench.client.counters()
            #expect(after.sent - before.sent == 2_000)
            #expect(after.framesSent - before.framesSent < 1_000)
            let value = try await bench.adder.query(.init())
            #expect(value == 2_001)
        }
    }

    @Test("Queries return a result at every consistency level", arguments: QueryConsistency.allCases)
    func queries(_ consistency: QueryConsistency) async throws {
        try await Bench.with { cluster in
            [cluster.leads(Adder())]
        } _: { bench in
            _ = try await bench.adder.process(3)
            let value = try await bench.adder.query(.init(), consistency: consistency)
            #expect(value == 3)
            let asked = bench.nodes[0].received.contains { received in
                if case .queries(_, consistency, _) = received { true } else { false }
            }
            #expect(asked)
        }
    }

    @Test("A local query succeeds on a member that knows no leader")
    func localWithoutLeader() async throws {
        try await Bench.with { cluster in
            let node = cluster.nodes[0]
            let leader = TestLeader(Adder(), of: cluster, on: node)
            return [
                { received in
                    if case .request(.locate(_, let waits, _)) = received {
                        return waits ? [] : [.respond(cluster.located(at: node, leader: nil))]
                    }
                    return leader.react(to: received)
                }
            ]
        } _: { bench in
            let value = try await bench.adder.query(.init(), consistency: .local)
            #expect(value == 0)
        }
    }

    @Test("A command that exceeds the size limit is rejected before it is sent")
    func tooLarge() async throws {
        try await Bench.with { cluster in
            [cluster.leads(Blob())]
        } _: { bench in
            let blobs = bench.client.cluster(bench.cluster.name, running: nil, of: Blob.self)
            let long = Blob.Bytes(buffer: ByteBuffer(repeating: 1, count: Limits.commandBytesMax))
            #expect(await code { _ = try await blobs.process(long) } == .tooLarge)
            #expect(bench.nodes[0].commands.isEmpty)
        }
    }

    @Test("Commands and replies of several megabytes are transferred intact")
    func large() async throws {
        try await Bench.with { cluster in
            [cluster.leads(Blob())]
        } _: { bench in
            let blobs = bench.client.cluster(bench.cluster.name, running: nil, of: Blob.self)
            for size in [100_000, 1 << 20, 5 << 20] {
                let bytes = Blob.Bytes(buffer: ByteBuffer(repeating: UInt8(size & 0x7f) | 1, count: size))
                let value = try await blobs.process(bytes).reply
                #expect(value == bytes)
            }
        }
    }

    @Test("A command to a cluster that no node hosts fails with unknownCluster")
    func unknownCluster() async throws {
        try await Bench.with(nodes: 2) { cluster in
            cluster.nodes.map { cluster.leads(Adder(), on: $0) }
        } _: { bench in
            let other = bench.client.cluster(try ClusterName("other"), running: nil, of: Adder.self)
            #expect(await code { _ = try await other.process(1, timeout: .seconds(60)) } == .unknownCluster)
        }
    }
}
