import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests removals just after one of three voters has crashed, before any node has detected the failure.
@Suite struct RemovalWithSilentVoterTests {
    private let fleet: KernelFleet
    private let leader: Int
    private let server: HostedServer
    private let client: TestClient
    private var well: Int { leader % 3 + 1 }
    private var silent: Int { 6 - leader - well }

    init() throws {
        fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        leader = try #require(fleet.leader(of: "c"))
        server = try #require(fleet.server("c", on: leader))
        client = fleet.client(of: fleet[leader])
        fleet.run(milliseconds: 1_000)
        fleet.vanish(fleet[silent])
    }

    private func remove(_ number: Int) throws -> ClientResponse? {
        let id = ServerID(cluster: try ClusterName("c"), node: fleet[number].name)
        let asked = client.ask(.changeMembers(server.uid, .remove(id), waits: true, timeoutMilliseconds: 5_000))
        _ = fleet.run { client.response(asked) != nil }
        return client.response(asked)
    }

    @Test func `removing the healthy follower is rejected, and the cluster keeps working`() throws {
        guard case .error(let error)? = try remove(well) else {
            Issue.record("a majority of those that are left does not live")
            return
        }
        #expect(error.code == .clusterChangeNotPermitted && error.message.contains("c@n\(silent)"), "\(error)")
        #expect(server.core.configuration.members.count == 3)
        #expect(client.number(client.add(1, to: server.uid)[0]) == 1)
    }

    @Test func `the dead voter can be removed`() throws {
        guard case .memberChanged? = try remove(silent) else {
            Issue.record("the member that died stays")
            return
        }
        #expect(server.core.configuration.members.count == 2)
    }
}
