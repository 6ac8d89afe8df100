import FlotillaTestNode
import TestSupport
import Testing

@testable import Flotilla
@testable import FlotillaClient

/// Tests `create`, with which applications start their own clusters.
@Suite(.serialized, .timeLimit(.minutes(2)), .realTime) struct CreationTests {
    @Test func `a client that has deleted a cluster can delete a new cluster with the same name`() async throws {
        try await withNode { node, client in
            let other = try await anotherClient(of: node)
            for _ in 0..<2 {
                _ = try await other.create("visits", of: Counter.self)
                try await client.deleteCluster("visits")
            }
            #expect(try await client.clusters().isEmpty)
            await other.shutdown()
        }
    }
    @Test func `concurrent create calls from several clients start the cluster only once`() async throws {
        try await withNode { node, client in
            let others = [try await anotherClient(of: node), try await anotherClient(of: node)]
            try await withThrowingTaskGroup(of: Void.self) { group in
                for client in [client] + others {
                    group.addTask {
                        let kv = try await client.create("kv", machine: "kv", of: KeyValue.self)
                        try await kv.update("processes") { String((Int($0?.string ?? "") ?? 0) + 1) }
                    }
                }
                try await group.waitForAll()
            }
            #expect(try await client.keyValue("kv").get("processes")?.string == "3")
            #expect(try await client.clusters().map(\.name.description) == ["kv"])
            let refused = await failure { _ = try await client.create("kv", of: Locks.self) }
            #expect(refused?.code == .invalidArgument && refused?.message.contains("'kv'") ?? false)
            for client in others { await client.shutdown() }
        }
    }

    /// The script simulates a node whose access file lets the application write to one cluster and do
    /// nothing else.
    @Test func `create returns an existing cluster to an application that has only write permission`() async throws {
        let node = try await TestNode.start("n1")
        let cluster = try TestCluster(on: [node])
        let script = cluster.leads(KeyValue(configuration: MachineConfiguration(cluster: cluster.name)))
        node.follow { received in
            switch received {
            case .request(.overview):
                [.respond(.error(FlotillaError(.forbidden, "client/app may not observe all clusters")))]
            case .request(.startCluster):
                [.respond(.error(FlotillaError(.forbidden, "client/app may not administer cluster new")))]
            default: script(received)
            }
        }
        let client = try await FlotillaClient.connect(to: node.address.description)
        let kv = try await client.create("kv", machine: "kv", of: KeyValue.self)
        try await kv.put("greeting", "hello")
        #expect(await failure { _ = try await client.create("kv", of: Locks.self) }?.code == .invalidArgument)
        let new = await failure { _ = try await client.create("new", of: Locks.self) }
        #expect(new?.code == .forbidden && new?.message == "client/app may not administer cluster new")
        let named = await failure { _ = try await client.create("new", of: Locks.self, on: ["n1"]) }
        #expect(named?.message == "client/app may not administer cluster new")
        await client.shutdown()
        await node.stop()
    }
}
