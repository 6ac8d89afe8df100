import FlotillaTestNode
import FlotillaWire
import NIOCore
import TestSupport
import Testing

@testable import FlotillaClient

/// Tests two clusters that have the same name and run on different nodes.
@Suite(.timeLimit(.minutes(1)), .realTime, .serialized) struct DuplicateNameTests {
    private struct Pair {
        let nodes: [TestNode]
        let clusters: [TestCluster]
        /// Whether each node knows about the other node's cluster.
        let areConnected = Counted(true)
        /// Whether the first node still hosts its cluster.
        let hasFirst = Counted(true)

        func client(
            of numbers: [Int], _ configure: (inout ClientConfiguration) -> Void = { _ in }
        ) async throws -> FlotillaClient {
            var configuration = ClientConfiguration()
            configure(&configuration)
            return try await FlotillaClient.connect(to: numbers.map { nodes[$0].address }, configuration: configuration)
        }

        func commands(at number: Int) -> Int {
            nodes[number].received.count { if case .commands = $0 { true } else { false } }
        }
    }

    private func withPair(areSingle: Bool, _ body: (Pair) async throws -> Void) async throws {
        let nodes = [try await TestNode.start("n1"), try await TestNode.start("n2")]
        var clusters = try nodes.map { try TestCluster(on: [$0]) }
        clusters[1].id = ClusterID(high: 9, low: 9)
        let pair = Pair(nodes: nodes, clusters: clusters)
        for (own, other) in [(0, 1), (1, 0)] {
            let leads = clusters[own].leads(Adder())
            nodes[own].follow { [pair] received in
                guard case .request(.locate) = received else { return leads(received) }
                guard own == 1 || pair.hasFirst.value,
                    case .located(var located) = pair.clusters[own].located(at: nodes[own], leader: nodes[own])
                else { return [.respond(.error(FlotillaError(.unknownCluster, "none here")))] }
                if pair.areConnected.value {
                    located.namesakes = [
                        Located.Namesake(cluster: pair.clusters[other].id, node: nodes[other].name, isSingle: areSingle)
                    ]
                }
                return [.respond(.located(located))]
            }
        }
        try await body(pair)
        for node in nodes { await node.stop() }
    }

    @Test func `a client that finds two clusters with one name fails with an error that lists both`() async throws {
        try await withPair(areSingle: true) { pair in
            let client = try await pair.client(of: [0, 1])
            let adder = client.cluster(pair.clusters[0].name, running: nil, of: Adder.self)
            let error = await #expect(throws: FlotillaError.self) { try await adder.process(1) }
            #expect(error?.code == .ambiguousName)
            #expect(pair.clusters.allSatisfy { error?.message.contains("\($0.id)") == true })
            #expect(await code { _ = try await adder.location() } == .ambiguousName)
            #expect(pair.commands(at: 0) + pair.commands(at: 1) == 0)
            await client.shutdown()
        }
    }

    @Test(arguments: [0, 1]) func `a cluster ID resolves an ambiguous cluster name`(number: Int) async throws {
        try await withPair(areSingle: false) { pair in
            let meant = pair.clusters[number]
            let client = try await pair.client(of: [0, 1]) { $0.clusterIDs[meant.name] = meant.id }
            let adder = client.cluster(meant.name, running: nil, of: Adder.self)
            #expect(try await adder.process(1).reply == 1)
            #expect(try await adder.location().cluster == meant.id)
            #expect(pair.commands(at: number) == 1 && pair.commands(at: 1 - number) == 0)
            await client.shutdown()
        }
    }

    @Test(arguments: [true, false])
    func `one endpoint picks a single-node cluster for commands, but not for deletion`(areSingle: Bool) async throws {
        try await withPair(areSingle: areSingle) { pair in
            let client = try await pair.client(of: [1])
            let name = pair.clusters[1].name
            #expect(
                await code { _ = try await client.cluster(name, running: nil, of: Adder.self).process(1) }
                    == (areSingle ? nil : .ambiguousName))
            #expect(await code { try await client.deleteCluster(name) } == .ambiguousName)
            #expect(
                await code { try await client.leaveAndDelete(pair.clusters[0].server(pair.nodes[0])) } == .ambiguousName
            )
            await client.shutdown()
        }
    }

    @Test func `a client with a home node uses the cluster on that node`() async throws {
        try await withPair(areSingle: false) { pair in
            let client = try await pair.client(of: [1]) { $0.home = pair.nodes[1].name }
            #expect(try await client.cluster(pair.clusters[1].name, running: nil, of: Adder.self).process(1).reply == 1)
            await client.shutdown()
        }
    }

    @Test func `a client keeps its known cluster even if only the other cluster's node is connected`() async throws {
        try await withPair(areSingle: false) { pair in
            pair.areConnected.change { $0 = false }
            let client = try await pair.client(of: [1])
            let (name, node) = (pair.clusters[0].name, pair.nodes[0])
            // Make the first node's cluster known to the client without a connection. The client connects to that node
            // only when it asks all nodes.
            try await client.onLoop { core, complete in
                guard case .located(let located) = pair.clusters[0].located(at: node, leader: node) else { return }
                core.cluster(name).located = located
                core.knownNodes[node.name] = node.address
                core.nodesLastListed[node.name] = .now()
                complete(.success(()))
            }
            #expect(
                try await client.cluster(name, running: nil, of: Adder.self).location().cluster == pair.clusters[0].id)
            await client.shutdown()
        }
    }

    @Test func `a client keeps its known cluster for as long as a node hosts a member of it`() async throws {
        try await withPair(areSingle: false) { pair in
            pair.areConnected.change { $0 = false }
            let client = try await pair.client(of: [0, 1])
            let name = pair.clusters[0].name
            /// Passes a node's `locate` response to the client, and returns the ID of the cluster that the client uses
            /// afterwards.
            func hear(_ number: Int, _ answer: Result<ClientResponse, FlotillaError>? = nil) async throws -> ClusterID?
            {
                let node = pair.nodes[number]
                let said =
                    answer
                    ?? .success(pair.clusters[number].located(at: node, leader: node, term: Term(UInt64(1 + number))))
                return try await client.onLoop { core, complete in
                    core.handleLocateAnswer(core.cluster(name), from: node.address, said)
                    complete(.success(core.cluster(name).located?.cluster))
                }
            }
            #expect(try await hear(0) == pair.clusters[0].id)
            #expect(try await hear(1) == pair.clusters[0].id)
            #expect(
                try await client.cluster(name, running: nil, of: Adder.self).location().cluster == pair.clusters[0].id)
            pair.hasFirst.change { $0 = false }
            _ = try await hear(0, .failure(FlotillaError(.unknownCluster, "none here")))
            #expect(try await hear(1) == pair.clusters[1].id)
            await client.shutdown()
        }
    }
}
