import FlotillaClient
import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import NIOCore
import TestSupport
import Testing

/// Tests adding, removing and querying members, with real nodes in the test process.
@Suite(.timeLimit(.minutes(2)), .realTime) struct MemberTests {
    /// Joins all other nodes to the store of the first node.
    private func join(_ nodes: [StoreHost]) async throws {
        for node in nodes[1...] { try await node.store.join(nodes[0].store.node.address, timeout: .seconds(30)) }
        // Apply a command, which ensures that the last membership change is committed, so that the next change is
        // permitted.
        let values = nodes[0].store.client.cluster(nodes[0].store.id, of: KeyValue.self)
        _ = try await values.process(put("joined"), timeout: .seconds(20))
    }

    /// Returns the state that a node reports for its member of the store, or `nil` if the node has no such member.
    private func state(of node: StoreHost) async throws -> String? {
        try await node.store.client.overview(at: node.store.node.address).servers
            .first { $0.id == node.store.server }?.state
    }

    /// Returns whether the leader has replicated to a new member the log entry that added the member.
    private func has(_ added: MemberChanged, _ values: ClusterClient<KeyValue>) async throws -> Bool {
        let list = try await values.members(timeout: .seconds(20))
        return zip(list.configuration.members, list.matched).contains { $0.uid == added.member && $1 >= added.index }
    }

    private func put(_ key: String) -> KeyValue.Command { .put(KeyValue.Key(key), ByteBuffer(), ifIndex: nil) }

    @Test func `replyFrom falls back to the leader for a missing member or a local non-voter`() async throws {
        try await withNodes(2) { nodes in
            let (node, other) = (nodes[0].store, nodes[1].store)
            let values = node.client.cluster(node.id, of: KeyValue.self)
            let leader = try await values.process(put("a"), timeout: .seconds(20))
            #expect(leader.leader == node.server)
            let absent = try await values.process(
                put("b"), replyFrom: .member(other.node.name), timeout: .seconds(20))
            #expect(absent.server == leader.server && absent.reply == .stored)
            // This client has no home node, so `.local` falls back to the leader.
            #expect(try await values.process(put("c"), replyFrom: .local).server == leader.server)
            var configuration = ClientConfiguration()
            configuration.home = other.node.name
            let client = try await FlotillaClient.connect(to: [node.node.address], configuration: configuration)
            let atHome = client.cluster(node.id, of: KeyValue.self)
            #expect(
                try await atHome.process(put("d"), replyFrom: .local, timeout: .seconds(20)).server == leader.server)
            // A non-voter confirms a command if `.member` names it, but is not used for `.local`.
            try await other.stop()
            try await other.client.deleteServer(other.server)
            try await node.client.introduce(
                node.node.name, to: other.node.name, at: other.node.address, timeout: .seconds(20))
            let added = try await values.addMember(on: other.node.name, role: .nonVoter, timeout: .seconds(20))
            // Wait for the new member to exist, because the leader creates it only after `addMember` has returned.
            while try await !has(added, values) { try await Task.sleep(for: .milliseconds(10)) }
            #expect(
                try await atHome.process(put("e"), replyFrom: .local, timeout: .seconds(20)).server == leader.server)
            let named = try await atHome.process(
                put("f"), replyFrom: .member(other.node.name), timeout: .seconds(20))
            #expect(named.server == added.member && named.leader == node.server)
            await client.shutdown()
        }
    }

    @Test func `leaveAndStop and leaveAndDelete remove a member, and are safe to repeat`() async throws {
        try await withNodes(3) { nodes in
            try await join(nodes)
            let client = nodes[0].store.client
            let values = client.cluster(nodes[0].store.id, of: KeyValue.self)
            let (second, third) = (nodes[1], nodes[2])
            #expect(try await client.leaveAndStop(third.store.server, timeout: .seconds(20)) != nil)
            #expect(try await state(of: third) == "stopped")
            #expect(
                try await values.members().configuration.members.map(\.id.node.description).sorted() == ["n1", "n2"])
            #expect(try await client.leaveAndStop(third.store.server, timeout: .seconds(20)) == nil)
            #expect(try await client.leaveAndDelete(third.store.server, timeout: .seconds(20)) == nil)
            #expect(try await state(of: third) == nil)
            #expect(try await client.leaveAndDelete(second.store.server, timeout: .seconds(20)) != nil)
            #expect(try await state(of: second) == nil)
            #expect(await code { try await client.startServer(second.store.server) } == .unknownServer)
            #expect(try await values.process(put("a"), timeout: .seconds(20)).reply == .stored)
        }
    }

    @Test func `leaveAndStop reports an unknown outcome if the removed member's node is down`() async throws {
        try await withNodes(3) { nodes in
            try await join(nodes)
            let client = nodes[0].store.client
            try await nodes[2].stop()
            await #expect {
                try await client.leaveAndStop(nodes[2].store.server, timeout: .seconds(10))
            } throws: { error in
                (error as? FlotillaError)?.code == .outcomeUnknown
                    && "\(error)".contains("removed from its cluster, but")
            }
            #expect(try await nodes[0].store.nodes().map(\.description) == ["n1", "n2"])
        }
    }

    @Test func `a node's overview shows a member's log index and state machine metrics`() async throws {
        try await withNodes(1) { nodes in
            let store = nodes[0].store
            let values = store.client.cluster(store.id, of: KeyValue.self)
            for key in ["a", "b", "a"] { _ = try await values.process(put(key), timeout: .seconds(20)) }
            let overview = try await store.client.overview(of: store.node.name)
            let shown = try #require(overview.servers.first { $0.id == store.server }).values
            #expect(shown.contains(NamedValue("keys", 2)))
            #expect(shown.contains { $0.name == "last_index" && $0.value >= 3 })
        }
    }

    @Test func `members that are started with chosen IDs form a cluster after an election is triggered`() async throws {
        try await withNodes(2) { nodes in
            let (client, names) = (nodes[0].store.client, nodes.map(\.store.node.name))
            try await client.introduce(names[0], to: names[1], at: nodes[1].store.node.address, timeout: .seconds(20))
            let (name, cluster) = (try ClusterName("chosen"), ClusterID(high: 5, low: 6))
            let members = names.enumerated().map { number, node in
                ClientRequest.StartServer.Member(node: node, uid: ServerUID(high: 1, low: UInt64(number) + 7))
            }
            for node in names {
                do {
                    try await client.startServer(
                        on: node, of: cluster, named: name, machine: "counter", members: members, timeout: .seconds(20))
                } catch let error as FlotillaError {
                    // `alreadyStarted` is acceptable, because a running member also starts missing members and may have
                    // been faster.
                    #expect(error.code == .alreadyStarted && node != names[0])
                }
            }
            let counter = client.cluster(name, of: Counter.self)
            #expect(try await counter.leader() == nil, "nobody has told them to")
            try await counter.triggerElection(on: names[1])
            #expect(try await counter.leader(waiting: true, timeout: .seconds(20))?.node == names[1])
            let added = try await counter.process(Counter.Command(amount: 3), timeout: .seconds(20))
            #expect(added.reply == 3 && added.server == members[1].uid)
            let again = await code {
                try await client.startServer(
                    on: names[0], of: cluster, named: name, machine: "counter", members: members)
            }
            #expect(again == .alreadyStarted)
        }
    }
}
