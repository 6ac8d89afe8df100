import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests locate requests to a node whose member was removed from the cluster.
@Suite struct RemovedMemberLocateTests {
    @Test func `a removed member that knows no leader immediately returns the other members`() throws {
        let fleet = try KernelFleet(3)
        fleet.run(milliseconds: 50)
        try fleet.start("c", on: [1, 2, 3])
        let leader = try #require(fleet.leader(of: "c"))
        let removed = leader % 3 + 1
        let name = try ClusterName("c")
        let id = ServerID(cluster: name, node: fleet[removed].name)
        _ = try fleet[leader].kernel.removeMember(id, from: name).get()
        #expect(fleet.run { fleet.server("c", on: removed)?.core.isRemoved == true })
        // Restart the node, so that the removed member forgets the previous leader.
        fleet.kill(fleet[removed])
        try fleet.restart(fleet[removed])
        #expect(fleet.run { fleet.server("c", on: removed)?.core.isRemoved == true })
        let client = fleet.client(of: fleet[removed])
        let asked = client.ask(.locate(cluster: name, waits: true, timeoutMilliseconds: 60_000))
        fleet.run(milliseconds: 100)
        let response = client.response(asked)
        guard case .located(let located)? = response else {
            Issue.record("the node answers \(String(describing: response))")
            return
        }
        #expect(located.leader == nil)
        let members = Set(located.configuration.members.map(\.nodeID))
        #expect(members == Set([1, 2, 3].filter { $0 != removed }.map { fleet[$0].id }), "it is none of them")
    }
}
