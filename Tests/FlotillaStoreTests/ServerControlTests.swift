import FlotillaClient
import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import Foundation
import Logging
import NIOCore
import TestSupport
import Testing

/// Tests calls that read from or control individual members, against a real node.
@Suite(.timeLimit(.minutes(2)), .realTime) struct ServerControlTests {
    private func withNode(_ body: (StoreHost, ClusterClient<Counter>) async throws -> Void) async throws {
        let directory = NSTemporaryDirectory() + "flotilla-control-" + UUID().uuidString
        defer { try? FileManager.default.removeItem(atPath: directory) }
        var logger = Logger(label: "n1")
        logger.logLevel = .error
        let node = try await StoreHost.start(
            in: directory, listen: NodeAddress(host: "127.0.0.1", port: 0), name: try NodeName("n1"),
            id: try ClusterName("tally"), machine: "counter", timeout: .seconds(20), logger: logger)
        let result: Result<Void, any Error>
        do {
            result = .success(try await body(node, node.store.client.cluster(node.store.id, of: Counter.self)))
        } catch {
            result = .failure(error)
        }
        try await node.stop()
        try result.get()
    }

    @Test func `query results include their log index, and calls can wait for a given log entry`() async throws {
        try await withNode { _, counter in
            let added = try await counter.process(Counter.Command(amount: 5))
            let read = try await counter.ask(Nothing(), consistency: .local, after: AppliedEntry(index: added.index))
            #expect(read.answer == 5 && read.index >= added.index && read.server == added.server)
            let appended = try await counter.append(Counter.Command(amount: 2))
            #expect(appended.entry.index > added.index && appended.server == added.server)
            try await counter.waitUntilApplied(appended.entry)
            #expect(try await counter.query(Nothing(), consistency: .local) == 7)
            let here = try await counter.process(Counter.Command(amount: 1), replyFrom: .member(try NodeName("n1")))
            #expect(here.reply == 8)
            let far = AppliedEntry(index: 10_000)
            await #expect { try await counter.waitUntilApplied(far, timeout: .milliseconds(300)) } throws: {
                ($0 as? FlotillaError)?.code == .timeout
            }
        }
    }

    @Test func `a client can read entries from a member's Raft log`() async throws {
        try await withNode { _, counter in
            let added = try await counter.process(Counter.Command(amount: 5))
            let entry = try #require(try await counter.entry(at: added.index))
            #expect(entry.kind == .command && entry.command == ByteBuffer(integer: Int64(5), endianness: .little))
            #expect(try await counter.entry(at: 10_000, on: try NodeName("n1")) == nil)
        }
    }

    @Test func `low-priority commands in a pipeline are all applied, in their order of submission`() async throws {
        try await withNode { _, counter in
            let (notified, continuation) = AsyncStream.makeStream(of: UInt64.self)
            let pipeline = counter.pipeline { batch in
                for command in batch.commands { continuation.yield(command.correlation) }
            }
            for number in 1...50 as ClosedRange<UInt64> {
                try pipeline.submit(
                    Counter.Command(amount: 1), correlation: number, priority: number % 2 == 0 ? .low : .normal)
            }
            var seen: [UInt64] = []
            for await number in notified.prefix(50) { seen.append(number) }
            #expect(Set(seen).count == 50)
            #expect(seen.filter { $0 % 2 == 0 } == seen.filter { $0 % 2 == 0 }.sorted())
            #expect(try await counter.query(Nothing()) == 50)
        }
    }

    @Test func `startOrRestartCluster starts a new cluster, or restarts a stopped cluster`() async throws {
        try await withNode { node, _ in
            let client = node.store.client
            let name = try ClusterName("other")
            let first = try await client.startOrRestartCluster(name, machine: "counter", nodes: [node.store.node.name])
            let counter = client.cluster(name, of: Counter.self)
            _ = try await counter.process(Counter.Command(amount: 3))
            let server = ServerID(cluster: name, node: node.store.node.name)
            try await client.stopServer(server)
            let again = try await client.startOrRestartCluster(name, machine: "counter", nodes: [node.store.node.name])
            #expect(again.cluster == first.cluster && again.started == [server] && again.notStarted.isEmpty)
            #expect(try await counter.query(Nothing(), timeout: .seconds(20)) == 3)
            await #expect { try await client.leaveAndDelete(server) } throws: {
                ($0 as? FlotillaError)?.code == .invalidArgument
            }
            try await client.restartServer(server)
            try await client.shrinkCluster(to: server)
            #expect(try await counter.query(Nothing(), timeout: .seconds(20)) == 3)
            try await client.deleteServer(server)
            #expect(try await client.clusters().map(\.name) == [node.store.id])
        }
    }
}
