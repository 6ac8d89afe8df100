import FlotillaClient
import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import Foundation
import Logging
import NIOCore
import TestSupport
import Testing

/// Tests stores on nodes in the test process, which do not know each other at first.
@Suite(.timeLimit(.minutes(2)), .realTime, .serialized) struct StoreTests {
    @Test func `separately started nodes can join into one store, and any of them can leave it`() async throws {
        try await withNodes(3) { nodes in
            try await put("a", "of the first", nodes[0])
            try await put("a", "of the second", nodes[1])
            for node in nodes[1...] { try await node.store.join(nodes[0].store.node.address, timeout: .seconds(30)) }
            for node in nodes {
                #expect(try await get("a", node) == "of the first", "what the others held is discarded")
                #expect(try await node.store.nodes().map(\.description) == ["n1", "n2", "n3"])
                #expect(
                    try await node.store.members().map(\.description) == ["settings@n1", "settings@n2", "settings@n3"])
            }
            #expect(try await nodes[1].store.locallyKnownNodes().count == 3)
            try await replies(of: nodes)
            // Joining the same store again, or joining the node's own address, changes nothing.
            try await nodes[2].store.join(nodes[0].store.node.address, timeout: .seconds(30))
            try await nodes[2].store.join(nodes[2].store.node.address, timeout: .seconds(30))
            #expect(try await nodes[2].store.nodes().count == 3)
            try await nodes[0].store.reset(timeout: .seconds(30))
            #expect(try await nodes[1].store.nodes().map(\.description) == ["n2", "n3"])
            #expect(try await get("a", nodes[2]) == "of the first")
            #expect(try await nodes[0].store.isRunning() == false)
            // The node that left starts a new store, and then rejoins under its old name.
            try await nodes[0].store.start(timeout: .seconds(20))
            #expect(try await get("a", nodes[0]) == nil)
            try await nodes[0].store.join(nodes[1].store.node.address, timeout: .seconds(30))
            #expect(try await get("a", nodes[0]) == "of the first")
        }
    }

    /// Checks for each node that a local query sees a write after `replyFrom` has waited for that node's member.
    private func replies(of nodes: [StoreHost]) async throws {
        for (number, node) in nodes.enumerated() {
            let key = KeyValue.Key("reply \(number)")
            let command = KeyValue.Command.put(key, ByteBuffer(string: "x"), ifIndex: nil)
            let result = try await values(of: nodes[0]).process(
                command, replyFrom: .member(node.store.node.name), timeout: .seconds(20))
            var configuration = ClientConfiguration()
            configuration.home = node.store.node.name
            let client = try await FlotillaClient.connect(to: [node.store.node.address], configuration: configuration)
            let here = client.cluster(node.store.id, of: KeyValue.self)
            let read = try await here.ask(.get(key), consistency: .local)
            #expect(read.index >= result.index && read.answer != .notFound)
            let own = try await here.process(command, replyFrom: .local, timeout: .seconds(20))
            #expect(try await here.ask(.get(key), consistency: .local).index >= own.index)
            await client.shutdown()
        }
        await #expect {
            try await nodes[0].store.client.cluster(nodes[0].store.id, of: KeyValue.self).entry(
                at: 1, on: NodeName("n9"))
        } throws: {
            ($0 as? FlotillaError)?.code == .unknownMember
        }
    }

    @Test func `a store keeps its data across repeated starts and stops, and loses it on reset`() async throws {
        try await withNodes(1) { nodes in
            let store = nodes[0].store
            try await put("a", "1", nodes[0])
            #expect(try await store.start() == store.server, "it runs already")
            #expect(try await store.running() == [store.id])
            try await store.stop()
            try await store.stop()
            #expect(try await store.isRunning() == false)
            #expect(try await store.running().isEmpty)
            #expect(await code { _ = try await store.locallyKnownMembers() } == .unknownCluster)
            #expect(await code { try await store.waitForLeader(timeout: .milliseconds(300)) } == .unknownCluster)
            #expect(await code { try await store.reset() } == .unknownCluster)
            try await store.start(timeout: .seconds(20))
            #expect(try await get("a", nodes[0]) == "1")
            try await store.reset()
            try await store.start(timeout: .seconds(20))
            #expect(try await get("a", nodes[0]) == nil)
        }
    }

    @Test func `a node keeps its data if the store that it tries to join is unavailable`() async throws {
        try await withNodes(2) { nodes in
            try await put("a", "mine", nodes[0])
            let nowhere = NodeAddress(host: "127.0.0.1", port: 1)
            #expect(await code { try await nodes[0].store.join(nowhere, timeout: .seconds(2)) } == .unreachable)
            try await nodes[1].store.stop()
            let other = nodes[1].store.node.address
            #expect(await code { try await nodes[0].store.join(other, timeout: .seconds(2)) } == .unknownCluster)
            #expect(try await get("a", nodes[0]) == "mine")
            #expect(await code { try await nodes[1].store.join(nodes[0].store.node.address) } == .unknownCluster)
        }
    }

    @Test func `a node that was removed from a store can join the store again`() async throws {
        try await withNodes(2) { nodes in
            try await put("a", "kept", nodes[0])
            try await nodes[1].store.join(nodes[0].store.node.address, timeout: .seconds(30))
            // Remove the member as an operator would, which leaves the member's data on its node.
            try await values(of: nodes[0]).removeMember(nodes[1].store.server, timeout: .seconds(20))
            try await nodes[1].store.join(nodes[0].store.node.address, timeout: .seconds(30))
            #expect(try await nodes[0].store.nodes().map(\.description) == ["n1", "n2"])
            #expect(try await get("a", nodes[1]) == "kept")
        }
    }

    @Test func `acknowledged writes remain in the store after a follower or the leader leaves`() async throws {
        try await withNodes(3) { nodes in
            for node in nodes[1...] { try await node.store.join(nodes[0].store.node.address, timeout: .seconds(30)) }
            let leader = try await nodes[0].store.waitForLeader()
            try await put("a", "1", nodes[0])
            // First a follower leaves and starts a new store. Its client has used the old store's leader on another
            // node, and must now use the new store.
            let follower = try #require(nodes.first { $0.store.server != leader })
            try await put("b", "2", follower)
            try await follower.store.reset(timeout: .seconds(30))
            try await follower.store.start(timeout: .seconds(20))
            #expect(try await follower.store.members() == [follower.store.server])
            #expect(try await get("b", follower) == nil)
            try await put("b", "its own", follower)
            #expect(try await get("b", nodes[0].store.server == leader ? nodes[0] : follower) != nil)
            try await follower.store.join(
                try #require(nodes.first { $0.store.server == leader }).store.node.address, timeout: .seconds(30))
            #expect(try await get("b", follower) == "2")
            let leaving = try #require(nodes.first { $0.store.server == leader })
            let staying = try #require(nodes.first { $0.store.server != leader })
            try await leaving.store.reset(timeout: .seconds(30))
            #expect(try await get("a", staying) == "1")
            #expect(try await staying.store.nodes().count == 2)
        }
    }

    @Test func `a restarted node keeps the data of its store`() async throws {
        let directory = NSTemporaryDirectory() + "flotilla-stores-" + UUID().uuidString
        defer { try? FileManager.default.removeItem(atPath: directory) }
        for round in 1...2 {
            let node = try await startNode(1, in: directory)
            #expect(try await get("round", node) == (round == 1 ? nil : "1"))
            try await put("round", "\(round)", node)
            try await node.stop()
        }
    }

    @Test func `the default store name comes from FLOTILLA_STORE_ID, which must be a valid name`() throws {
        #expect(try Store.defaultID().description == "store")
        setenv("FLOTILLA_STORE_ID", "mine", 1)
        #expect(try Store.defaultID().description == "mine")
        setenv("FLOTILLA_STORE_ID", "a/b", 1)
        #expect { try Store.defaultID() } throws: { error in
            (error as? FlotillaError)?.code == .invalidArgument && "\(error)".contains("FLOTILLA_STORE_ID")
        }
        unsetenv("FLOTILLA_STORE_ID")
    }

    @Test func `a node whose address is in use fails with an error that names the address`() async throws {
        let directory = NSTemporaryDirectory() + "flotilla-stores-" + UUID().uuidString
        defer { try? FileManager.default.removeItem(atPath: directory) }
        let node = try await startNode(1, in: directory)
        let taken = node.store.node.address
        await #expect {
            _ = try await startNode(2, in: directory, listen: taken)
        } throws: {
            "\($0)".contains("can't listen on \(taken)")
        }
        try await node.stop()
    }

    /// Joining discards the node's own store, so at most one of the two concurrent joins may proceed.
    @Test(arguments: 1...5) func `two nodes that join each other discard at most one store`(round: Int) async throws {
        try await withNodes(2) { nodes in
            for node in nodes { try await put(node.store.node.name.description, "precious", node) }
            let joins = await withTaskGroup(of: (Int, FlotillaError?).self) { group in
                for number in nodes.indices {
                    let other = nodes[1 - number].store.node.address
                    group.addTask {
                        do {
                            try await nodes[number].store.join(other, timeout: .seconds(20))
                            return (number, nil)
                        } catch { return (number, error as? FlotillaError) }
                    }
                }
                return await group.reduce(into: [:]) { $0[$1.0] = $1.1 }
            }
            var left: Set<String> = []
            for node in nodes {
                for key in ["n1", "n2"] where try await get(key, node) == "precious" { left.insert(key) }
            }
            #expect(!left.isEmpty, "\(joins)")
            // A node whose join failed must still have all its data.
            for number in joins.keys { #expect(left.contains("n\(number + 1)"), "\(joins)") }
        }
    }
}
