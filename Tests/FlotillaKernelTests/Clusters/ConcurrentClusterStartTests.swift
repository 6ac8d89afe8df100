import FlotillaConsensus
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests a client that asks two nodes to start the same cluster, where one of the nodes abandons its attempt.
@Suite struct ConcurrentClusterStartTests {
    /// Node 2 answers node 1 late, and nodes 1 and 3 can't reach each other. The client asks node 1 first, loses its
    /// connection and asks node 3.
    @Test(arguments: [UInt32(2_450), 2_550, 2_650, 2_750, 2_850])
    func `an abandoned attempt does not delete a cluster that has a leader`(timeout: UInt32) throws {
        let fleet = try KernelFleet(3)
        fleet.run(milliseconds: 200)
        fleet.cut(fleet[1], fleet[3])
        fleet.delay = { from, to in
            if from === fleet.nodes[1], to === fleet.nodes[0] { return Duration.milliseconds(3_000) }
            if from === fleet.nodes[2], to === fleet.nodes[1] { return Duration.milliseconds(200) }
            return Duration.zero
        }
        func ask(_ number: Int, _ milliseconds: UInt32) throws -> (client: TestClient, number: UInt64) {
            let client = fleet.client(of: fleet[number])
            let request = ClientRequest.StartCluster(
                cluster: ClusterID(high: 1, low: 1), name: try ClusterName("c"), machine: "counter",
                machineConfiguration: ByteBuffer(), nodes: fleet.nodes.map(\.name), timeoutMilliseconds: milliseconds)
            return (client, client.ask(.startCluster(request)))
        }
        _ = try ask(1, timeout)
        fleet.run(milliseconds: 1_200)
        let second = try ask(3, 4_000)
        fleet.run(milliseconds: 3_000)
        guard case .clusterStarted? = second.client.response(second.number) else {
            // There is nothing to check, because the start was abandoned before a leader was elected and the client got
            // no success.
            return
        }
        // Remove the network delays and the partition.
        fleet.delay = { _, _ in Duration.zero }
        fleet.heal()
        fleet.run(milliseconds: 30_000)
        #expect(fleet.leader(of: "c") != nil)
        #expect((1...3).filter { fleet.server("c", on: $0)?.core.leader != nil }.count == 3)
    }
}
