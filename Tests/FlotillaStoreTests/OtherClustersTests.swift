import Flotilla
import FlotillaClient
import FlotillaMachines
import FlotillaWire
import TestSupport
import Testing

/// Tests clusters that a store's client creates in addition to the store.
@Suite(.timeLimit(.minutes(2)), .realTime) struct OtherClustersTests {
    @Test func `the nodes of a store share the clusters that their clients create`() async throws {
        try await withNodes(3) { nodes in
            for node in nodes[1...] { try await node.store.join(nodes[0].store.node.address, timeout: .seconds(30)) }
            for (number, node) in nodes.enumerated() {
                let visits = try await node.store.client.create(
                    "visits", machine: "counter", of: Counter.self, timeout: .seconds(30))
                #expect(try await visits.add(1) == number + 1)
                #expect(try await visits.members().configuration.members.count == 3)
            }
        }
    }
}
