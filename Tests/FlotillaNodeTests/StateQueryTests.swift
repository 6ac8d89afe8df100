import FlotillaClient
import FlotillaMachine
import FlotillaNode
import FlotillaStorage
import FlotillaWire
import Foundation
import NIOCore
import TestSupport
import Testing

/// A state machine that adds up its commands.
private struct Tally: StateMachine {
    var sum: Int64 = 0
    init(configuration: MachineConfiguration) {}
    mutating func apply(_ command: Int64, at context: ApplyContext, effects: inout Effects) -> Int64 {
        sum += command
        return sum
    }
    func answer(_ query: Nothing, at context: QueryContext) -> Int64 { sum }
}

/// A second state machine type, for queries that name the wrong type.
private struct Other: StateMachine {
    init(configuration: MachineConfiguration) {}
    mutating func apply(_ command: Int64, at context: ApplyContext, effects: inout Effects) -> Int64 { command }
    func answer(_ query: Nothing, at context: QueryContext) -> Nothing { query }
}

/// Tests queries that run in the node's own process, without a client.
@Suite(.timeLimit(.minutes(1)), .realTime) struct StateQueryTests {
    private struct Refusal: Error {}

    private func withDirectory(_ body: (String) async throws -> Void) async throws {
        let path = NSTemporaryDirectory() + "flotilla-looks-" + UUID().uuidString
        defer { try? FileManager.default.removeItem(atPath: path) }
        try await body(path)
    }

    private func code(_ body: () async throws -> Void) async -> FlotillaError.Code? {
        do { try await body() } catch { return (error as? FlotillaError)?.code }
        return nil
    }

    @Test func `an in-process query runs a closure on the state machine, or fails with the right error`() async throws {
        try await withDirectory { path in
            var machines = MachineRegistry()
            machines.register(Tally.self, as: "tally")
            let running = try await EmbeddedNode.start("n1", in: path, machines: machines)
            let (node, name) = (running.node, try ClusterName("votes"))
            let client = try await FlotillaClient.connect(to: [running.address])
            _ = try await client.startCluster(name, machine: "tally", nodes: [running.name])
            for number in 1...20 as ClosedRange<Int64> {
                let result = try await client.cluster(name, running: "tally", of: Tally.self).process(1)
                for consistency in QueryConsistency.allCases {
                    let (sum, index) = try await node.query(name, of: Tally.self, consistency: consistency) {
                        ($0.sum, $1.index)
                    }
                    #expect(sum == number && index >= result.index)
                }
            }
            await #expect(throws: Refusal.self) {
                try await node.query(name, of: Tally.self) { _, _ in throw Refusal() }
            }
            #expect(await code { try await node.query(name, of: Other.self) { _, _ in } } == .invalidArgument)
            let nobody = try ClusterName("nobody")
            #expect(
                await code { try await node.query(nobody, of: Tally.self) { _, _ in } }
                    == .unknownCluster)
            await client.shutdown()
            running.askToStop()
            try await running.ended()
            #expect(
                await code { try await node.query(name, of: Tally.self) { _, _ in } } == .shuttingDown
            )
        }
    }

    @Test func `a request for the node's address waits until the node has started or failed`() async throws {
        try await withDirectory { path in
            let node = try EmbeddedNode.make("n1", in: path, machines: MachineRegistry())
            let impatient = Task { try await node.address() }
            impatient.cancel()
            await #expect(throws: CancellationError.self) { try await impatient.value }
            let waiting = Task { try await node.address() }
            let running = Task { try await node.run() }
            let address = try await waiting.value
            #expect(try await node.address() == address && address.port > 0)
            // A second node on the same data directory fails to start, and so its `address()` must throw too.
            let second = try EmbeddedNode.make("n1", in: path, machines: MachineRegistry())
            let hopeful = Task { try await second.address() }
            await #expect(throws: StorageError.self) { try await second.run() }
            await #expect(throws: StorageError.self) { try await hopeful.value }
            running.cancel()
            try await running.value
        }
    }
}
