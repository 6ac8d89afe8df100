import FlotillaClient
import FlotillaWire
import Foundation
import TestSupport
import Testing

/// Tests restarting the three nodes of a store after all of them were down.
@Suite(.timeLimit(.minutes(2)), .realTime, .serialized) struct StoreOrderTests {
    /// Creates a store on three nodes, writes a key, stops all nodes, and then runs `body`.
    private func withStopped(
        _ body: (_ directory: String, _ addresses: [NodeAddress]) async throws -> Void
    ) async throws {
        let directory = NSTemporaryDirectory() + "flotilla-stores-" + UUID().uuidString
        defer { try? FileManager.default.removeItem(atPath: directory) }
        var nodes: [StoreHost] = []
        for number in 1...3 {
            nodes.append(try await startNode(number, in: directory))
            if number > 1 { try await nodes[number - 1].store.join(nodes[0].store.node.address, timeout: .seconds(20)) }
        }
        try await put("a", "kept", nodes[0])
        let addresses = nodes.map(\.store.node.address)
        for node in nodes { try await node.stop() }
        try await body(directory, addresses)
    }

    @Test(arguments: [[1, 2, 3], [1, 3, 2], [2, 1, 3], [2, 3, 1], [3, 1, 2], [3, 2, 1]])
    func `a store's nodes can restart in any order, and serve as soon as two are running`(order: [Int]) async throws {
        try await withStopped { directory, addresses in
            func start(_ number: Int) async throws -> StoreHost {
                // Give the first node a short timeout. It cannot elect a leader alone, but its start must still
                // succeed.
                let timeout = Duration.milliseconds(number == order[0] ? 500 : 20_000)
                return try await startNode(number, in: directory, listen: addresses[number - 1], timeout: timeout)
            }
            var nodes = [try await start(order[0])]
            #expect(await code { try await nodes[0].store.waitForLeader(timeout: .milliseconds(300)) } == .noLeader)
            nodes.append(try await start(order[1]))
            #expect(try await get("a", nodes[0]) == "kept")
            nodes.append(try await start(order[2]))
            #expect(try await get("a", nodes[2]) == "kept")
            #expect(try await nodes[2].store.nodes().count == 3)
            for node in nodes { try await node.stop() }
        }
    }

    @Test func `members cannot join the empty store of a member that has lost its data directory`() async throws {
        try await withStopped { directory, addresses in
            try FileManager.default.removeItem(atPath: "\(directory)/n1")
            var nodes: [StoreHost] = []
            for number in [2, 3, 1] {
                nodes.append(
                    try await startNode(
                        number, in: directory, listen: addresses[number - 1],
                        timeout: .milliseconds(number == 2 ? 500 : 20_000)))
            }
            // Simulate an application that joins the first node at every start.
            for node in nodes.prefix(2) {
                #expect(
                    await code { try await node.store.join(addresses[0], timeout: .seconds(20)) }
                        == .clusterChangeNotPermitted)
                #expect(try await get("a", node) == "kept")
            }
            try await nodes[2].store.join(addresses[1], timeout: .seconds(20))
            #expect(try await get("a", nodes[2]) == "kept")
            #expect(try await nodes[0].store.nodes().count == 3)
            for node in nodes { try await node.stop() }
        }
    }
}
