import FlotillaConsensus
import FlotillaMachine
import FlotillaMachines
import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

@Suite("Fleets with replaced or unreachable hosts")
struct ReplacedHostTests {
    @Test func `a cluster and the catalogue keep healing until all original hosts are replaced`() throws {
        let fleet = try KernelFleet.healing("aaa") { ($0.replaceAfter, $0.zone) = (.seconds(3), "a") }
        try fleet.create()
        for old in 1...3 {
            fleet.kill(fleet[old])
            let new = try fleet.addNode("n\(old + 3)", peers: ["n1": 1, "n2": 2, "n\(old + 2)": old + 2])
            let living = Array(old + 1...new)
            #expect(fleet.run { fleet.voters() == living })
            #expect(
                fleet.run {
                    let members = fleet[new].kernel.catalogueServer?.core.committedConfiguration.members ?? []
                    return Set(members.map(\.nodeID)) == Set(living.map { fleet[$0].id })
                })
            #expect(fleet.obstacle(of: new) == nil)
        }
    }

    @Test func `a node that is already considered dead is replaced promptly when a new node joins`() throws {
        let fleet = try KernelFleet.healing("aaa") { $0.replaceAfter = .seconds(8) }
        try fleet.create()
        fleet.kill(fleet[3])
        try #require(fleet.run { fleet.summary()?.shortage.hasPrefix("2 of 3 voters; node n3 is dead") == true })
        try fleet.addNode("n4", peers: ["n1": 1])
        #expect(
            fleet.run(atMost: 4_000) { fleet.summary()?.shortage == "" }
                && fleet.run(atMost: 500) { fleet.voters() == [1, 2, 4] })
    }

    @Test func `the move of the only voter that can be the leader is cancelled`() throws {
        let fleet = try KernelFleet.healing("aaaa") { $0.healsAutomatically = false }
        try fleet.create(on: [1, 2, 3])
        fleet.kill(fleet[2])
        fleet.cut(fleet[3], fleet[4])
        try fleet.changeMembers(.move(try #require(fleet.server("c", on: 1)).uid, to: fleet[4].name))
        #expect(fleet.run { fleet.summary()?.obstacle.hasSuffix("no other voter is able to become leader") == true })
        #expect(fleet.run { fleet.voters() == [1, 2, 3] } && fleet.summary()?.term == Term(1))
    }

    @Test func `leadership is not transferred to a voter that cannot reach a majority`() throws {
        let fleet = try KernelFleet.healing("aaaaa") { $0.stableAfter = .seconds(3) }
        let name = try ClusterName("c")
        let ranked = (1...5).sorted {
            Placement.rank(of: fleet[$0].name, for: name) < Placement.rank(of: fleet[$1].name, for: name)
        }
        try fleet.create(size: 5, on: Array(ranked[1...]) + [ranked[0]])
        for other in ranked[2...] { fleet.cut(fleet[ranked[0]], fleet[other]) }
        fleet.run(milliseconds: 8_000)
        #expect(fleet.leader(of: "c") == ranked[1] && fleet.summary()?.term == Term(1))
    }
}
