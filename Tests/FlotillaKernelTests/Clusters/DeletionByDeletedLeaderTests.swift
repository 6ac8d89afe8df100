import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests a cluster deletion during which an operator deletes the leader's member before the deletion is committed.
@Suite struct DeletionByDeletedLeaderTests {
    @Test func `the client gets outcomeUnknown, because the other members may finish the deletion`() throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        fleet.run(milliseconds: 1_000)
        let leader = try #require(fleet.leader(of: "c"))
        let server = try #require(fleet.server("c", on: leader))
        let client = fleet.client(of: fleet[leader])
        for node in fleet.nodes { node.hasPromptDisk = false }
        let asked = client.ask(.deleteCluster(server.uid, timeoutMilliseconds: 5_000))
        #expect(client.response(asked) == nil, "the end is on no disk yet")
        try fleet[leader].kernel.deleteServer(of: ClusterName("c"))
        fleet.settle()
        guard case .error(let error)? = client.response(asked) else {
            Issue.record("no error: \(String(describing: client.response(asked)))")
            return
        }
        for node in fleet.nodes {
            node.hasPromptDisk = true
            fleet.sync(node)
        }
        #expect(fleet.run { (1...3).allSatisfy { fleet.server("c", on: $0) == nil } }, "not as planned")
        #expect(error.code == .outcomeUnknown, "the others have deleted the cluster")
    }
}
