import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests a client's request to remove the only member of a cluster.
@Suite struct RemovalOfLastVoterTests {
    @Test func `the last voter can't be removed, and the error says why`() throws {
        let fleet = try KernelFleet(1)
        try fleet.start("c", on: [1])
        let server = try #require(fleet.server("c", on: 1))
        let client = fleet.client(of: fleet[1])
        let id = ServerID(cluster: try ClusterName("c"), node: fleet[1].name)
        let asked = client.ask(.changeMembers(server.uid, .remove(id), waits: true, timeoutMilliseconds: 5_000))
        _ = fleet.run { client.response(asked) != nil }
        guard case .error(let error)? = client.response(asked) else {
            Issue.record("it was removed")
            return
        }
        #expect(error.code == .invalidArgument, "\(error)")
        #expect(client.number(client.add(1, to: server.uid)[0]) == 1)
    }
}
