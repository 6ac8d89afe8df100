import FlotillaClient
import FlotillaKernel
import FlotillaMachine
import FlotillaWire
import Foundation
import NIOCore
import Synchronization
import TestSupport
import Testing

@testable import FlotillaNode

/// Tests state machines on real worker threads. `make test PART=threads` runs these tests under ThreadSanitizer.
@Suite(.serialized, .timeLimit(.minutes(2)), .realTime) struct MachineThreadsTests {
    /// A list of numbers. A negative command or query blocks until `isOpen` is set.
    private struct Numbers: StateMachine, WireCodable {
        static let barrier = Mutex((waiting: 0, isOpen: false))
        var list: [Int64] = []

        init(configuration: MachineConfiguration) {}
        init(from reader: inout WireReader) throws(WireError) {
            list = try reader.list(limit: 1_000_000) { (reader) throws(WireError) in try Int64(from: &reader) }
        }
        func encode(into buffer: inout ByteBuffer) { buffer.writeList(list) { $1.encode(into: &$0) } }

        var overview: [NamedValue] { [NamedValue("numbers", UInt64(list.count))] }
        var estimatedMemoryBytes: Int? { 8 * list.count }

        mutating func apply(_ command: Int64, at context: ApplyContext, effects: inout Effects) -> Int64 {
            list.append(command)
            return answer(command)
        }

        func answer(_ query: Int64, at context: QueryContext) -> Int64 { answer(query) }

        private func answer(_ number: Int64) -> Int64 {
            guard number < 0 else { return Int64(list.count) }
            Self.barrier.withLock { $0.waiting += 1 }
            while !Self.barrier.withLock({ $0.isOpen }) { usleep(1_000) }
            Self.barrier.withLock { $0.waiting -= 1 }
            return Int64(list.count)
        }

        static func waitUntilBlocked(_ count: Int) async throws {
            while barrier.withLock({ $0.waiting }) != count { try await Task.sleep(for: .milliseconds(2)) }
        }
    }

    private func withTenants(
        limit: Duration = .seconds(300),
        _ body: (FlotillaNode, FlotillaClient, [ClusterClient<Numbers>]) async throws -> Void
    ) async throws {
        let path = NSTemporaryDirectory() + "flotilla-workers-" + UUID().uuidString
        defer { try? FileManager.default.removeItem(atPath: path) }
        Numbers.barrier.withLock { $0.isOpen = false }
        var machines = MachineRegistry()
        machines.register(Numbers.self)
        let node = try EmbeddedNode.make("n1", in: path, machines: machines) {
            ($0.kernel.machineThreads, $0.kernel.machineCallLimit) = (4, limit)
        }
        let running = Task { try await node.run() }
        var configuration = ClientConfiguration()
        configuration.timeout = .seconds(60)
        let client = try FlotillaClient(endpoints: [await node.address()], configuration: configuration)
        var tenants: [ClusterClient<Numbers>] = []
        for name in try (0..<4).map({ try ClusterName("t\($0)") }) {
            _ = try await client.startCluster(name, machine: "Numbers", nodes: [node.configuration.name])
            tenants.append(client.cluster(name))
        }
        try await body(node, client, tenants)
        await client.shutdown()
        running.cancel()
        try await running.value
        Numbers.barrier.withLock { $0.isOpen = true }
        try await Numbers.waitUntilBlocked(0)
    }

    @Test func `commands and queries of several clusters run at the same time`() async throws {
        try await withTenants { _, _, tenants in
            async let first = tenants[0].process(-1).reply
            async let second = tenants[1].process(-1).reply
            async let third = tenants[2].query(-1)
            try await Numbers.waitUntilBlocked(3)
            #expect(try await tenants[3].process(1).reply == 1)
            Numbers.barrier.withLock { $0.isOpen = true }
            #expect(try await [first, second, third] == [1, 1, 0])
        }
    }

    @Test func `reads, snapshots and status requests interleave with commands`() async throws {
        try await withTenants { node, client, tenants in
            try await withThrowingTaskGroup(of: Void.self) { group in
                for tenant in tenants + tenants + tenants {
                    group.addTask {
                        for round in 0..<100 {
                            let count = try await tenant.process(1).reply
                            #expect(try await tenant.query(0) >= count)
                            #expect(
                                try await node.query(tenant.name, of: Numbers.self) { state, _ in state.list.count }
                                    >= count)
                            if round % 20 == 0 { try await tenant.takeSnapshot() }
                            if round % 10 == 0 { _ = try await client.overview() }
                        }
                    }
                }
                try await group.waitForAll()
            }
            for tenant in tenants { #expect(try await tenant.query(0) == 300) }
        }
    }

    @Test func `endless calls prevent neither other clusters' work, nor a deletion, nor the shutdown`() async throws {
        try await withTenants(limit: .seconds(2)) { _, client, tenants in
            let command = Task { try await tenants[0].process(-1) }
            let query = Task { try await tenants[1].query(-1) }
            try await Numbers.waitUntilBlocked(2)
            #expect(try await tenants[2].process(1).reply == 1)
            await #expect(throws: FlotillaError.self) { try await command.value }
            let error = await #expect(throws: FlotillaError.self) { try await query.value }
            #expect(error?.message.contains("machineCallLimit") == true)
            #expect(try await tenants[1].process(1).reply == 1)
            #expect(
                try await client.overview().servers.filter { $0.state == "halted" }.map(\.cluster) == [tenants[0].name])
            try await client.deleteCluster(tenants[0].name)
            let last = Task { try await tenants[3].process(-1) }
            try await Numbers.waitUntilBlocked(3)
            last.cancel()
        }
    }
}
