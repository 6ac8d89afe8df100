import FlotillaTestNode
import FlotillaWire
import TestSupport
import Testing

@testable import FlotillaClient

/// Tests the decisions that a client bases on the roster, which is the list of the fleet's nodes.
@Suite(.timeLimit(.minutes(1)), .realTime, .serialized) struct RosterTests {
    private let roster = Counted(Roster())

    private func row(_ node: TestNode, id: NodeID? = nil, _ mark: NodeMark = .active) -> Roster.Node {
        var row = Roster.Node(id: id ?? node.id, name: node.name, address: node.address)
        (row.isUsed, row.zone, row.mark, row.markCount) = (true, "", mark, 1)
        return row
    }

    private func show(_ rows: Roster.Node...) { roster.change { $0 = Roster(rows) } }

    /// Runs a test with nodes that serve `roster`, and that accept requests to forget the last node.
    private func withNodes(_ count: Int, endpoints: Int, _ body: (Bench) async throws -> Void) async throws {
        let scripts = { (cluster: TestCluster) -> [TestNode.Script] in
            let last = cluster.nodes[count - 1].name
            let script: TestNode.Script = { [roster] received in
                switch received {
                case .request(.fleet(.readRoster)): [.respond(.fleet(.roster(roster.value)))]
                case .request(.forgetNode(_, let nodes, _, _)):
                    [
                        .respond(
                            nodes.isEmpty ? .identities(roster.value.nodes.filter { $0.name == last }.map(\.id)) : .done
                        )
                    ]
                case .request(.rebuildNode): [.respond(.done)]
                default: []
                }
            }
            return cluster.nodes.map { _ in script }
        }
        try await Bench.with(nodes: count, endpoints: endpoints, scripts: scripts, body)
    }

    @Test(arguments: [true, false])
    func `a new node at a known address is used only if it belongs to the fleet`(belongs: Bool) async throws {
        try await withNodes(2, endpoints: 1) { bench in
            let (client, node) = (bench.client, bench.nodes[1])
            func ask() async throws {
                _ = try await client.send(.rebuildNode(node.name), to: node.address, client.deadline(.seconds(2)))
            }
            try await ask()
            let earlier = row(node)
            await node.replace()
            if belongs { show(row(node), earlier) } else { show(row(node)) }
            try await bench.clientHas { core, _ in core.link(node.address, lane: 0).connection == nil }
            #expect(await code(ask) == (belongs ? nil : .unreachable))
            let asked = node.received.count { if case .request(.rebuildNode) = $0 { true } else { false } }
            #expect(asked == (belongs ? 2 : 1))
        }
    }

    @Test(arguments: [FlotillaError.Code.busy, .forbidden])
    func `a new node at a known address is not used while its roster request fails temporarily`(
        answer: FlotillaError.Code
    ) async throws {
        try await withNodes(2, endpoints: 1) { bench in
            let (client, node) = (bench.client, bench.nodes[1])
            func ask() async throws {
                _ = try await client.send(.rebuildNode(node.name), to: node.address, client.deadline(.seconds(2)))
            }
            try await ask()
            node.follow { received in
                guard case .request(let request) = received else { return [] }
                return [.respond(request == .fleet(.readRoster) ? .error(FlotillaError(answer, "no")) : .done)]
            }
            await node.replace()
            try await bench.clientHas { core, _ in core.link(node.address, lane: 0).connection == nil }
            #expect(await code(ask) == (answer == .busy ? .unreachable : nil))
        }
    }

    @Test(arguments: [NodeMark.active, .replaced])
    func `a cluster is not reported as unknown while two data directories are missing`(mark: NodeMark) async throws {
        try await withNodes(2, endpoints: 2) { bench in
            let earlier = bench.nodes.map { row($0, id: NodeID(high: 1, low: $0.id.low), mark) }
            show(row(bench.nodes[0]), row(bench.nodes[1]), earlier[0], earlier[1])
            _ = try await bench.client.nodes()
            let error = await bench.client.doubting(FlotillaError(.unknownCluster, "none"), about: bench.cluster.name)
            #expect(error.code == (mark == .active ? .unreachable : .unknownCluster))
        }
    }

    @Test(arguments: ["", "these nodes are silent"])
    func `a client that may not read the roster asks a node whether unreachable nodes may host a cluster`(
        obstacle: String
    ) async throws {
        try await withNodes(1, endpoints: 1) { bench in
            _ = try await bench.client.nodes()
            bench.nodes[0].follow { received in
                switch received {
                case .request(.fleet(.readRoster)): [.respond(.error(FlotillaError(.forbidden, "no")))]
                case .request(.fleet(.findCluster)): [.respond(.fleet(.search(ClusterSearch(obstacle: obstacle))))]
                default: []
                }
            }
            let error = await bench.client.doubting(FlotillaError(.unknownCluster, "none"), about: bench.cluster.name)
            #expect(error.code == (obstacle.isEmpty ? .unknownCluster : .unreachable))
        }
    }

    @Test func `the error for forgetting an empty node mentions its earlier data directory`() async throws {
        try await withNodes(2, endpoints: 1) { bench in
            let empty = bench.nodes[1]
            show(row(bench.nodes[0]), row(empty, .empty), row(empty, id: NodeID(high: 1, low: 1)))
            let error = await #expect(throws: FlotillaError.self) { try await bench.client.forgetNode(empty.name) }
            #expect(error?.message.contains("an earlier data directory") == true)
        }
    }

    @Test func `forgetNode fails while an unreachable node may know that the empty node is in use`() async throws {
        try await withNodes(3, endpoints: 1) { bench in
            let (first, silent, empty) = (bench.nodes[0], bench.nodes[1], bench.nodes[2])
            show(row(first), row(silent), row(empty, .empty))
            #expect(await code { try await bench.client.forgetNode(empty.name) } == .refused)
            #expect(await code { try await bench.client.forgetNode(empty.name, force: true) } == nil)
            show(row(first), row(silent, .empty), row(empty, .empty))
            #expect(await code { try await bench.client.forgetNode(empty.name) } == nil)
        }
    }
}
