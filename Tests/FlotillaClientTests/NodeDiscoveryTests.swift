import FlotillaClient
import FlotillaTestNode
import FlotillaWire
import TestSupport
import Testing

/// Tests a client whose endpoints do not host the cluster that the client needs.
@Suite(.timeLimit(.minutes(1)), .realTime) struct NodeDiscoveryTests {
    /// Returns the script of a node that hosts no cluster, and lists the given nodes.
    private static func stranger(knowing nodes: [NodePage.Node]) -> TestNode.Script {
        { received in
            switch received {
            case .request(.locate(let name, _, _)):
                [.respond(.error(FlotillaError(.unknownCluster, "no \(name) here")))]
            case .request(.listNodes): [.respond(.nodes(NodePage(nodes: nodes, more: false)))]
            default: []
            }
        }
    }

    private func withFleet(
        _ body: (_ first: TestNode, _ second: TestNode, TestCluster) async throws -> Void
    ) async throws {
        let (first, second) = (try await TestNode.start("n1"), try await TestNode.start("n2"))
        let cluster = try TestCluster(on: [second])
        second.follow(cluster.leads(Adder()))
        let nodes = [first, second].map { NodePage.Node(name: $0.name, address: $0.address) }
        first.follow(Self.stranger(knowing: nodes))
        do { try await body(first, second, cluster) } catch {
            await first.stop()
            await second.stop()
            throw error
        }
        await first.stop()
        await second.stop()
    }

    private func withClient(
        of node: TestNode, timeout: Duration = .seconds(20), _ body: (FlotillaClient) async throws -> Void
    ) async throws {
        var configuration = ClientConfiguration()
        configuration.timeout = timeout
        let client = try await FlotillaClient.connect(to: [node.address], configuration: configuration)
        do { try await body(client) } catch {
            await client.shutdown()
            throw error
        }
        await client.shutdown()
    }

    @Test func `the client finds a cluster on a node that is not an endpoint`() async throws {
        try await withFleet { first, _, cluster in
            try await withClient(of: first) { client in
                let reply = try await client.cluster(cluster.name, running: nil, of: Adder.self).process(5).reply
                #expect(reply == 5)
            }
            try await withClient(of: first) { client in
                let located = try await client.cluster(cluster.name, running: nil, of: Adder.self).location()
                let list = try await client.clusterList()
                let overview = try await client.overview(of: NodeName("n2"))
                #expect(located.machine == "kv" && list.clusters.map(\.name) == [cluster.name])
                #expect(overview.node.name.description == "n2")
            }
        }
    }

    @Test func `a nonexistent cluster fails with unknownCluster even if one node is down`() async throws {
        try await withFleet { first, second, _ in
            await second.stop()
            try await withClient(of: first) { client in
                let error = await #expect(throws: FlotillaError.self) {
                    try await client.cluster(ClusterName("nothing"), running: nil, of: Adder.self).process(1)
                }
                #expect(error?.code == .unknownCluster)
                let message = error?.message ?? ""
                #expect(message.contains("node n1 has no member of cluster nothing"), "\(message)")
                #expect(message.contains("node n2 (\(second.address)) refused the connection"), "\(message)")
                #expect(await code { try await client.deleteCluster(ClusterName("nothing")) } == .unknownCluster)
            }
        }
    }

    @Test func `a cluster listing reports a discovered node that is down`() async throws {
        try await withFleet { first, second, _ in
            await second.stop()
            try await withClient(of: first) { client in
                let list = try await client.clusterList()
                #expect(list.nodes.map(\.description) == ["n1"])
                #expect(list.silent.map(\.name) == [second.name] && list.silent.map(\.address) == [second.address])
            }
        }
    }

    @Test func `a cluster is reported as unknown if the only endpoint is too old to list other nodes`() async throws {
        try await withFleet { first, _, cluster in
            let stranger = Self.stranger(knowing: [])
            first.follow { received in
                if case .request(.listNodes) = received { [] } else { stranger(received) }
            }
            try await withClient(of: first) { client in
                #expect(

                    await code { _ = try await client.cluster(cluster.name, running: nil, of: Adder.self).process(1) }
                        == .unknownCluster)
            }
        }
    }

    @Test func `the client prefers an endpoint to the same node's unreachable advertised address`() async throws {
        try await withFleet { first, second, cluster in
            // The first node lists the second node under an address that this client cannot reach.
            let elsewhere = try NodeAddress("n2.invalid:7401")
            first.follow(Self.stranger(knowing: [NodePage.Node(name: second.name, address: elsewhere)]))
            let client = try await FlotillaClient.connect(to: [first.address, second.address])
            #expect(try await client.cluster(cluster.name, running: nil, of: Adder.self).process(1).reply == 1)
            let list = try await client.clusterList()
            #expect(list.silent == [] && list.nodes.count == 2)
            await client.shutdown()
        }
    }

    @Test func `the error for an unreachable leader names its address and the advertise option`() async throws {
        let node = try await TestNode.start("n1")
        var leader = try TestCluster(on: [node]).configuration.members[0]
        leader.address = try NodeAddress("127.0.0.1:1")
        leader.uid = ServerUID(high: 1, low: 1)
        leader.nodeID = NodeID(high: 1, low: 1)
        let answer = Located(
            cluster: ClusterID(high: 3, low: 3), machine: "kv", local: ServerUID(high: 1, low: 2), leader: leader.uid,
            term: 1, configuration: ClusterConfiguration(members: [leader]))
        node.follow { received in
            if case .request(.locate) = received { [.respond(.located(answer))] } else { [] }
        }
        try await withClient(of: node, timeout: .milliseconds(500)) { client in
            let error = await #expect(throws: FlotillaError.self) {
                try await client.cluster(ClusterName("kv"), running: nil, of: Adder.self).process(1)
            }
            let message = error?.message ?? ""
            #expect(message.contains("127.0.0.1:1") && message.contains("--advertise"), "\(message)")
        }
        await node.stop()
    }

    @Test func `a timeout error names the node and the request`() async throws {
        let node = try await TestNode.start("n1")
        try await withClient(of: node, timeout: .milliseconds(300)) { client in
            let error = await #expect(throws: FlotillaError.self) { try await client.overview() }
            #expect(error?.message.contains("\(node.address)") == true && error?.message.contains("its state") == true)
        }
        await node.stop()
    }
}
