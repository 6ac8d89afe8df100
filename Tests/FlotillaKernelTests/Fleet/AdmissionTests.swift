import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

@Suite("Admission of nodes to a fleet that has a fleet ID")
struct AdmissionTests {
    /// Returns two separate fleets: nodes 1 and 2, and node 3. Each fleet has one cluster, on its last node.
    private func twoFleets() throws -> KernelFleet {
        let fleet = try KernelFleet.healing("aa")
        try fleet.create(size: 1, on: [2])
        try fleet.create("d", size: 1, at: try fleet.addNode("s1"))
        return fleet
    }

    @Test(arguments: ["n1", "s1"])
    func `a new node with peers in two fleets does not merge the fleets`(name: String) throws {
        let fleet = try twoFleets()
        let new = try fleet.addNode("n4", peers: [name: 3, "n2": 2])
        fleet.run(milliseconds: 5_000)
        #expect(fleet.nodes.allSatisfy { $0.kernel.roster.fleets.count == 1 } && !fleet.sees(1, 3))
        #expect([2, 3].count { fleet[$0].kernel.roster[fleet[new].id] != nil } == 1)
        #expect(name == "s1" || fleet.sees(new, 2))
    }

    @Test func `after two fleets are merged, the catalogue contains the cluster names of both`() throws {
        let fleet = try twoFleets()
        #expect(fleet.ask(.meetNode(fleet[3].name, fleet[3].address, timeoutMilliseconds: 5_000), at: 1) == .done)
        fleet.run(milliseconds: 6_000)
        #expect(fleet.nodes.allSatisfy { $0.kernel.servers.catalogues.count == 1 })
        for (name, host) in [("c", 2), ("d", 3)] {
            fleet.kill(fleet[host])
            fleet.run(milliseconds: 2_000)
            #expect(try fleet.search(name, at: 1).isRegistered)
            try fleet.restart(host)
        }
    }

    @Test(arguments: [false, true])
    func `a host that was replaced cannot reconnect under its old name`(isFirst: Bool) throws {
        let fleet = try KernelFleet.healing("aaa")
        try fleet.create()
        fleet.kill(fleet[3])
        let new = try fleet.addNode("n3", peers: ["n1": 1, "n2": 2])
        try #require(fleet.run { fleet.sees(1, new) } && fleet.ask(.rebuildNode(fleet[3].name), at: 1) == .done)
        try #require(fleet.run { fleet.voters() == [1, 2, new] })
        if isFirst { fleet.kill(fleet[new]) }
        try fleet.restart(3)
        fleet.run(milliseconds: 2_000)
        if isFirst { try fleet.restart(new) }
        fleet.run(milliseconds: 3_000)
        #expect(fleet.sees(1, new) && !fleet.sees(1, 3) && fleet[1].kernel.mark(of: fleet[3].id) == .replaced)
        #expect(fleet.client(of: fleet[3]).hellos == 0)
        try fleet.create("d")
        #expect(fleet.voters(of: "d") == [1, 2, new])
    }

    @Test func `a node's original data directory is reinstated if it is mounted after a rebuild`() throws {
        let fleet = try KernelFleet.healing("aaa")
        try fleet.create()
        let disk = fleet[3].id
        try fleet.replaceDisk(3)
        try #require(fleet.run(atMost: 20_000) { fleet.voters() == [1, 2, 3] })
        fleet.kill(fleet[3])
        try fleet.restart(fleet[3], as: disk)
        #expect(fleet.obstacle(of: 3)?.hasPrefix("the fleet expects another data directory") == true)
        #expect(fleet.run(atMost: 20_000) { fleet.voters() == [1, 2, 3] } && fleet.obstacle(of: 3) == nil)
    }
}
