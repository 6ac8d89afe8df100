import FlotillaConsensus
import FlotillaFleet
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

@Suite("The readiness of nodes")
struct ReadinessTests {
    @Test func `a node of a new fleet is ready once a majority of the nodes has connected`() throws {
        let fleet = try KernelFleet(3, heals: true)
        for number in [2, 3] { fleet.kill(fleet[number]) }
        #expect(fleet.obstacle(of: 1)?.hasSuffix("miss any: n2, n3") == true)
        try fleet.restart(2)
        #expect(fleet.obstacle(of: 1) == nil)
    }

    @Test func `after a full outage, a node is ready once a cluster has a leader, and stays ready`() throws {
        let fleet = try KernelFleet.healing("aaa")
        try fleet.create()
        for node in fleet.nodes { fleet.kill(node) }
        try fleet.restart(1)
        #expect(fleet.obstacle(of: 1) == "none of its clusters has a leader and applies entries")
        try fleet.restart(2)
        #expect(fleet.obstacle(of: 1) == nil)
        fleet.kill(fleet[2])
        #expect(fleet.obstacle(of: 1) == nil)
    }

    @Test func `a rebuilt node is ready only when it votes again, so all disks can be replaced in turn`() throws {
        let fleet = try KernelFleet.healing("aaa")
        let names = ["c", "d", "e"]
        for name in names { try fleet.create(name) }
        let fleets = fleet[1].kernel.roster.fleets
        for number in 1...3 {
            try fleet.replaceDisk(number)
            #expect(fleet.obstacle(of: number)?.hasSuffix("flotilla node rebuild n\(number)") == true)
            fleet.ask(.rebuildNode(fleet[number].name), at: number)
            #expect(
                fleet.obstacle(of: number, within: 9_000) == nil
                    && names.allSatisfy { fleet.voters(of: $0) == [1, 2, 3] })
        }
        try fleet.create("f")
        #expect(fleet[1].kernel.roster.fleets == fleets && fleet[1].kernel.rosterBook.summary.latest.number == 1)
    }

    @Test func `an empty node is not ready while its fleet has no majority`() throws {
        let fleet = try KernelFleet.healing("aaa")
        try fleet.create()
        fleet.kill(fleet[3])
        try fleet.replaceDisk(2)
        fleet.ask(.rebuildNode(fleet[2].name), at: 2)
        #expect(fleet.obstacle(of: 2)?.hasPrefix("it has no vote, and the catalogue of names has no leader") == true)
        try fleet.restart(3)
        #expect(fleet.obstacle(of: 2, within: 9_000) == nil && fleet.voters() == [1, 2, 3])
    }

    @Test func `readiness does not wait for a cluster without a majority, unless it is the node's store`() throws {
        let fleet = try KernelFleet.healing("aaa")
        try fleet.create()
        try fleet.start("pair", on: [1, 3])
        fleet.kill(fleet[3])
        try fleet.restart(1)
        #expect(fleet.obstacle(of: 1) == nil)
        let answer = fleet.ask(.awaitReadiness(store: try ClusterName("pair")), at: 1)
        #expect(answer?.failure?.message == "pair@n1 has not caught up with a leader")
    }
}
