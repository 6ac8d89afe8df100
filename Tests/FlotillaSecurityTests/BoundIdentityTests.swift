import FlotillaWire
import NIOCore
import TestSupport
import Testing

@testable import FlotillaClient

/// Tests the IDs of clusters that are created by a client with permissions for only some clusters.
@Suite(.timeLimit(.minutes(2)), .realTime) struct BoundIdentityTests {
    @Test func `a restricted client cannot reuse another cluster's ID, but can retry a start`() async throws {
        let stage = try CertificateStage()
        try stage.write("node/n1")
        try stage.put("client/team admin mine*\n", "access")
        let node = try await SecureNode.start("n1", stage, access: "\(stage.path)/access")
        let client = try await node.client(stage.certificate(of: "client/team"))
        func start(_ name: String, as identity: ClusterID) async throws -> ClusterID {
            let request = ClientRequest.StartCluster(
                cluster: identity, name: try ClusterName(name), machine: "counter", machineConfiguration: ByteBuffer(),
                nodes: [node.name], timeoutMilliseconds: 30_000)
            let response = try await client.send(.startCluster(request), to: node.address, client.deadline(nil))
            guard case .clusterStarted(let started) = response else { throw FlotillaError(.refused, "\(response)") }
            return started.cluster
        }
        let drawn = ClusterID(high: 1, low: 2)
        let first = try await start("mine1", as: drawn)
        let again = try await start("mine1", as: drawn)
        let second = try await start("mine2", as: drawn)
        let third = try await start("mine3", as: first)
        #expect(again == first)
        #expect(Set([first, second, third]).count == 3)
        await client.shutdown()
        try await node.stop()
    }
}
