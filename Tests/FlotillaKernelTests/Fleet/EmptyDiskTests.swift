import FlotillaConsensus
import FlotillaMachine
import FlotillaMachines
import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

@Suite("Nodes of an existing fleet that restart with empty data directories")
struct EmptyDiskTests {
    /// Returns a fleet whose seed nodes n1 and n2 list only each other as peers, and have just restarted with empty
    /// data directories. The cluster "c" is on n3.
    private func emptySeeds() throws -> KernelFleet {
        let fleet = try KernelFleet.healing("aa")
        try fleet.addNode("n3", peers: ["n1": 1])
        fleet.run(milliseconds: 500)
        try fleet.create(size: 1, on: [3])
        for number in [1, 2] { fleet.kill(fleet[number]) }
        fleet.run(milliseconds: 3_000)
        fleet.configuration.awaitsFleet = true
        for number in [1, 2] {
            let disk = NodeID(high: 8, low: UInt64(number))
            fleet.peersOfNodes[disk] = [1, 2].map { (fleet[$0].name, fleet[$0].address) }
            try fleet.wipe(fleet[number], as: disk)
        }
        return fleet
    }

    @Test func `empty nodes rejoin as candidates when their fleet connects to them`() throws {
        let fleet = try emptySeeds()
        #expect(
            try fleet.tryStart(id: 5, on: [1, 2], .named)?.failure?.message.contains("flotilla node rebuild n1") == true
        )
        #expect(fleet.run { fleet.sees(1, 3) })
        #expect(try fleet.search(at: 1).holder?.node == fleet[3].name)
        #expect(fleet.obstacle(of: 1)?.hasPrefix("the fleet expects another data directory") == true)
    }

    @Test func `an empty node is not treated as its predecessor, except when a member is added to it`() throws {
        let fleet = try KernelFleet.healing("aaaa")
        try fleet.create(on: [1, 2, 3])
        let disk = fleet[4].id
        try fleet.replaceDisk(4)
        let responses = [
            try fleet.changeMembers(.move(try #require(fleet.server("c", on: 3)).uid, to: fleet[4].name)),
            fleet.mark(4, .leaving, at: 1),
            fleet.ask(.controlServer(try ClusterName("c"), .delete, timeoutMilliseconds: 1_000), at: 4),
        ]
        for response in responses { #expect(response?.failure?.message.contains("flotilla node rebuild n4") == true) }
        try fleet.start("d", on: [1, 2, 4])
        #expect(fleet.members(of: "d")?.members.last?.nodeID == disk)
        #expect(try fleet.changeMembers(.add(on: fleet[4].name, .voter))?.changed != nil && fleet.voters().contains(4))
    }

    @Test func `a member that the node's remounted data directory refuses to host is reported`() throws {
        let fleet = try KernelFleet.healing("aaa")
        try fleet.create("d")
        let disk = fleet[3].id
        try fleet.replaceDisk(3)
        try fleet.start("c", on: [1, 2, 3])
        fleet.ask(.fleet(.markNode(disk, .leaving, count: 0)), at: 1)
        fleet.kill(fleet[3])
        try fleet.restart(fleet[3], as: disk)
        #expect(fleet.run { fleet.summary()?.obstacle.hasPrefix("c@n3 is not running: node n3 is leaving") == true })
    }

    @Test func `an empty node is rebuilt even if an earlier empty data directory has a higher ID`() throws {
        let fleet = try KernelFleet.healing("aaa")
        try fleet.create()
        for number in [9, 8 as UInt64] {
            fleet.kill(fleet[3])
            try fleet.wipe(fleet[3], as: NodeID(high: number, low: 1))
            fleet.run(milliseconds: 1_200)
        }
        #expect(fleet.run(atMost: 20_000) { fleet.voters() == [1, 2, 3] })
    }
}
