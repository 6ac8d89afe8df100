import FlotillaTestNode
import FlotillaWire
import TestSupport
import Testing

@testable import FlotillaClient

/// Tests the search for an existing cluster that a client performs before it starts a cluster.
@Suite(.timeLimit(.minutes(1)), .realTime) struct ClusterSearchTests {
    private func holder(of cluster: TestCluster, _ state: ServerSummary.State = .running) -> ServerSummary {
        ServerSummary(
            name: cluster.name, node: cluster.nodes[0].name, cluster: cluster.id, uid: cluster.uid(cluster.nodes[0]),
            machine: "kv", state: state, configuration: cluster.configuration)
    }

    private func answering(_ search: @escaping @Sendable () -> ClusterSearch, _ cluster: TestCluster) -> TestNode.Script
    {
        let leads = cluster.leads(Adder())
        return {
            if case .request(.fleet(.findCluster)) = $0 { [.respond(.fleet(.search(search())))] } else { leads($0) }
        }
    }

    private func create(_ bench: Bench, timeout: Duration = .seconds(20)) async throws -> String {
        try await bench.client.findOrStartCluster(bench.cluster.name, machine: "kv", on: [], size: 3, timeout: timeout)
    }

    private func requests(_ node: TestNode) -> [ClientRequest] {
        node.received.compactMap { if case .request(let request) = $0 { request } else { nil } }
    }

    @Test func `finding an existing cluster takes a single request`() async throws {
        try await Bench.with { cluster in
            [answering({ ClusterSearch(holder: holder(of: cluster)) }, cluster)]
        } _: { bench throws in
            #expect(try await create(bench) == "kv")
            #expect(requests(bench.nodes[0]) == [.fleet(.findCluster(bench.cluster.name, size: 3))])
        }
    }

    @Test func `the search skips an unresponsive node, and later searches do not ask that node first`() async throws {
        try await Bench.with(nodes: 2) { cluster in
            // The first node holds every response and is never released, so it never responds.
            [
                { if case .request = $0 { [.hold(.done)] } else { [] } },
                answering({ ClusterSearch(holder: holder(of: cluster)) }, cluster),
            ]
        } _: { bench throws in
            _ = try await bench.client.nodes()
            for _ in 1...3 { #expect(try await create(bench) == "kv") }
            #expect(requests(bench.nodes[0]).count { $0.frameType == .findCluster } == 1)
        }
    }

    @Test func `a new cluster's start request goes to a proposed node that is up, in mode chosen`() async throws {
        try await Bench.with(nodes: 3) { cluster in
            let search = ClusterSearch(proposal: [2, 0, 1].map { cluster.nodes[$0].name }, upCount: 1)
            return cluster.nodes.map { _ in answering({ search }, cluster) }
        } _: { bench throws in
            #expect(try await create(bench) == "kv")
            let starts = bench.nodes.map { node in
                requests(node).compactMap { if case .startCluster(let start) = $0 { start } else { nil } }
            }
            #expect(starts.map(\.count) == [0, 0, 1])
            #expect(starts[2].first?.mode == .chosen && starts[2].first?.nodes.count == 3)
        }
    }

    @Test func `no cluster is started while its name may be in use`() async throws {
        let found = Counted(ClusterSearch())
        try await Bench.with { cluster in
            [answering({ found.value }, cluster)]
        } _: { bench throws in
            var starting = holder(of: bench.cluster)
            starting.isEstablished = false
            let cases: [(ClusterSearch, FlotillaError.Code)] = [
                (
                    ClusterSearch(proposal: [bench.nodes[0].name], upCount: 1, obstacle: "n2 and n3 are silent"),
                    .unreachable
                ),
                (ClusterSearch(holder: holder(of: bench.cluster, .lost)), .clusterExists),
                (ClusterSearch(holder: starting), .timeout),
            ]
            for (search, expected) in cases {
                found.change { $0 = search }
                #expect(await code { _ = try await create(bench, timeout: .seconds(1)) } == expected)
            }
            #expect(!requests(bench.nodes[0]).contains { $0.frameType == .startCluster })
        }
    }

    @Test func `a nonexistent cluster fails with unknownCluster even while an endpoint is down`() async throws {
        try await Bench.with(nodes: 2) { cluster in
            cluster.nodes.map { _ in cluster.leads(Adder()) }
        } _: { bench throws in
            await bench.nodes[1].stop()
            let unknown = bench.client.cluster(try ClusterName("unknown"), running: nil, of: Adder.self)
            let error = await #expect(throws: FlotillaError.self) { try await unknown.members(timeout: .seconds(2)) }
            #expect(error?.code == .unknownCluster && error?.message.contains("\(bench.nodes[1].address)") == true)
        }
    }
}
