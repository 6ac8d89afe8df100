import FlotillaMachine
import FlotillaMachines
import FlotillaTestNode
import FlotillaWire
import NIOCore
import TestSupport
import Testing

@testable import FlotillaClient

/// Tests calls that time out or are cancelled while a cluster has no leader.
@Suite(.timeLimit(.minutes(1)), .realTime) struct AbandonedWorkTests {
    private func withoutLeader(_ body: (Bench) async throws -> Void) async throws {
        try await Bench.with(
            { $0.timeout = .seconds(3_600) },
            scripts: { cluster in
                let leads = cluster.leads(Adder())
                return [
                    { received in
                        guard case .request(.locate) = received else { return leads(received) }
                        return [.respond(.error(FlotillaError(.noLeader, "nobody leads")))]
                    }
                ]
            }, body)
    }

    @Test func `unsent commands that timed out are freed even if an earlier command is still queued`() async throws {
        try await withoutLeader { bench in
            let patient = Task { try await bench.adder.process(1) }
            try await bench.clientHas { core, _ in core.table.openCount == 1 }
            for _ in 0..<5 {
                #expect(await code { try await bench.adder.process(1, timeout: .milliseconds(1)) } == .noLeader)
            }
            try await bench.clientHas { _, route in route.lanes[0][0].waiting.map(\.slots.count) == [1] }
            patient.cancel()
            try await bench.clientHas { _, route in route.lanes[0][0].isEmpty && !route.isLocating }
        }
    }

    @Test func `the client stops searching for a cluster that no node hosts`() async throws {
        try await Bench.with {
            [$0.leads(Adder())]
        } _: { bench in
            let name = try ClusterName("missing")
            let missing = bench.client.cluster(name, running: nil, of: Adder.self)
            #expect(await code { _ = try await missing.query(Nothing()) } == .unknownCluster)
            try await bench.clientHas { core, _ in !core.cluster(name).wantsLeader && !core.cluster(name).isLocating }
        }
    }

    @Test func `calls that wait for a leader or a session throw when their task is cancelled`() async throws {
        try await withoutLeader { bench in
            let (adder, queue) = (bench.adder, bench.client.cluster(bench.cluster.name, running: nil, of: Queue.self))
            let calls: [@Sendable () async throws -> Void] = [
                { _ = try await adder.members() },
                { try await adder.waitUntilApplied(AppliedEntry(index: 1)) },
                { _ = try await adder.leader(waiting: true) },
                { try await adder.addMember(on: NodeName("n2")) },
                { _ = try await queue.consume(prefetch: 1) },
            ]
            let tasks = calls.map { call in Task { try await call() } }
            let opening = Task { try await adder.openSession() }
            try await bench.clientHas { _, route in route.leaderWaiters.count == 3 && route.sessionWaiters.count == 2 }
            for task in tasks + [opening] { task.cancel() }
            for task in tasks { await #expect(throws: CancellationError.self) { try await task.value } }
            #expect(await code { try await opening.value } == .timeout)
        }
    }

    @Test func `commands without a correlation number are applied in order, and failures are counted`() async throws {
        try await Bench.with {
            [$0.leads(Adder())]
        } _: { bench in
            let (sums, sink) = AsyncStream.makeStream(of: [Int64?].self)
            let pipeline = bench.adder.pipeline { sink.yield($0.commands.map { try? $0.result.get().reply }) }
            try pipeline.submit(5)
            try pipeline.submit(2, correlation: 1)
            #expect(await sums.first { _ in true } == [7])
            try bench.client.cluster(ClusterName("missing"), running: nil, of: Adder.self).pipeline { _ in }.submit(1)
            try await bench.clientHas { core, _ in core.counters.unnotifiedFailures == 1 }
        }
    }
}
