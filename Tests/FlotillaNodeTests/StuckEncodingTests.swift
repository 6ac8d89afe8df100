import FlotillaClient
import FlotillaMachine
import FlotillaWire
import Foundation
import NIOCore
import Synchronization
import TestSupport
import Testing

@testable import FlotillaNode

@Suite(.timeLimit(.minutes(1)), .realTime) struct StuckEncodingTests {
    /// A state machine whose encoder blocks while its number is negative, until the test ends.
    private struct Sticky: StateMachine {
        static let stuck = Monitor((hasBegun: false, isReleased: false))
        var number: Int64 = 0

        init(configuration: MachineConfiguration) {}
        mutating func apply(_ command: Int64, at context: ApplyContext, effects: inout Effects) { number = command }
        func answer(_ query: Nothing, at context: QueryContext) -> Int64 { number }

        func snapshot() -> StateSnapshot? {
            StateSnapshot(from: number) { number in
                guard number < 0 else { return nil }
                Self.stuck.withLock { $0.hasBegun = true }
                Self.stuck.wait(until: \.isReleased) { _ in }
                return nil
            }
        }
    }

    @Test func `a stuck encoding blocks neither another cluster's snapshot nor the shutdown`() async throws {
        let path = NSTemporaryDirectory() + "flotilla-stuck-" + UUID().uuidString
        defer { try? FileManager.default.removeItem(atPath: path) }
        defer { Sticky.stuck.withLock { $0.isReleased = true } }
        var machines = MachineRegistry()
        machines.register(Sticky.self)
        let node = try await EmbeddedNode.start("n1", in: path, machines: machines)
        let client = try FlotillaClient(endpoints: [node.address], configuration: ClientConfiguration())
        func tenant(_ name: String, _ number: Int64) async throws -> ClusterClient<Sticky> {
            _ = try await client.startCluster(ClusterName(name), machine: "Sticky", nodes: [node.name])
            let tenant = client.cluster(try ClusterName(name), of: Sticky.self)
            try await tenant.process(number)
            return tenant
        }
        let (bad, good) = (try await tenant("bad", -1), try await tenant("good", 1))
        let waiting = Task { try await bad.takeSnapshot(timeout: .seconds(50)) }
        while !Sticky.stuck.withLock({ $0.hasBegun }) { try await Task.sleep(for: .milliseconds(5)) }
        try await good.takeSnapshot(timeout: .seconds(30))
        waiting.cancel()
        await client.shutdown()
        node.askToStop()
        try await node.ended()
    }
}
