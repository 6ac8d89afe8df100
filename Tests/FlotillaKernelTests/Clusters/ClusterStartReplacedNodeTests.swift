import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests starting a cluster on a node that has returned with an empty data directory, and so has a new ID under its old
/// name.
@Suite struct ClusterStartReplacedNodeTests {
    private let fleet: KernelFleet
    private let gone: NodeID

    /// Restarts n1 so that it knows both the old and the new ID of n3, and has heard from neither since the restart.
    init() throws {
        fleet = try KernelFleet(3)
        fleet.run(milliseconds: 500)
        gone = NodeID(high: .max - 1, low: 9)
        fleet.kill(fleet[1])
        let old = KnownPeer(
            nodeID: gone, name: fleet[3].name, address: NodeAddress(host: "host", port: 3),
            incarnation: Incarnation(4))
        fleet[1].log.append(.peer(old))
        fleet.cut(fleet[1], fleet[3])
        try fleet.restart(fleet[1])
        fleet.run(milliseconds: 500)
    }

    private func start(_ client: TestClient) throws -> ClientResponse? {
        let request = ClientRequest.StartCluster(
            cluster: ClusterID(high: 5, low: 5), name: try ClusterName("c"), machine: "counter",
            machineConfiguration: ByteBuffer(), nodes: fleet.nodes.map(\.name), timeoutMilliseconds: 2_000)
        let asked = client.ask(.startCluster(request))
        _ = fleet.run(atMost: 5_000) { client.response(asked) != nil }
        return client.response(asked)
    }

    @Test func `no member is assigned to the obsolete ID of a replaced node`() throws {
        let client = fleet.client(of: fleet[1])
        guard case .error(let error)? = try start(client) else {
            Issue.record("one of the three members is on a node that never comes")
            return
        }
        #expect(error.code == .unreachable && error.message.contains("n3"), "\(error)")
        fleet.heal()
        fleet.run(milliseconds: 2_000)
        guard case .clusterStarted? = try start(client) else {
            Issue.record("the cluster is not started though all are there")
            return
        }
        #expect(fleet.server("c", on: 1)?.core.configuration.members.contains { $0.nodeID == gone } == false)
        #expect(fleet.run { fleet.server("c", on: 3)?.core.leader != nil })
    }
}
