import FlotillaClient
import FlotillaMachines
import FlotillaTestNode
import FlotillaWire
import TestSupport
import Testing

@testable import FlotillaArchive

@Suite(.timeLimit(.minutes(1)), .realTime) struct AbsentNodeTests {
    @Test func `a restore onto nodes that are not peers fails before it creates a member`() async throws {
        let shelf = try Shelf()
        try shelf.add(10)
        let nodes = [try await TestNode.start("n1"), try await TestNode.start("n2")]
        for node in nodes { node.follow(try TestCluster(on: [node]).leads(KeyValue())) }
        let client = try await FlotillaClient.connect(to: nodes.map(\.address))
        let plan = try RestorePlan(shelf.database, snapshot: nil, of: "kv", to: .snapshot)
        let restoration = Restoration(
            client: client, source: ArchivedSource(database: shelf.database, plan: plan),
            name: try ClusterName("back"), report: { _ in })
        let failure = await #expect(throws: FlotillaError.self) { _ = try await restoration.run(on: nodes.map(\.name)) }
        #expect(failure?.message.contains("node n1 does not know node n2") == true)
        let isAsked = nodes[0].received.contains {
            if case .request(.archive(.restoreServer)) = $0 { true } else { false }
        }
        #expect(!isAsked)
        await client.shutdown()
        for node in nodes { await node.stop() }
    }

    @Test func `a restore onto an unreachable node names the node and creates no member`() async throws {
        let shelf = try Shelf()
        try shelf.add(10)
        let node = try await TestNode.start("n1")
        node.follow(try TestCluster(on: [node]).leads(KeyValue()))
        let client = try await FlotillaClient.connect(to: [node.address])
        let plan = try RestorePlan(shelf.database, snapshot: nil, of: "kv", to: .snapshot)
        let restoration = Restoration(
            client: client, source: ArchivedSource(database: shelf.database, plan: plan),
            name: try ClusterName("back"), report: { _ in })
        let failure = await #expect(throws: FlotillaError.self) {
            _ = try await restoration.run(on: [node.name, try NodeName("n2")])
        }
        #expect(failure?.code == .unreachable && failure?.message.contains("node n2 does not respond") == true)
        let isAsked = node.received.contains {
            if case .request(.archive(.restoreServer)) = $0 { true } else { false }
        }
        #expect(!isAsked)
        await client.shutdown()
        await node.stop()
    }
}
