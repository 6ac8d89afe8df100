import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests undoing a mistaken shrink. An operator shrinks a three-member cluster to one member, although the other two
/// members are only partitioned from it. The operator then deletes the surviving member before the partition heals.
@Suite struct DeletedSurvivorTests {
    /// Deletes the surviving member of a shrink, and then heals the partition.
    ///
    /// - Parameter isRestarted: Whether the deleted member's node is restarted before the partition heals.
    @Test(arguments: [false, true])
    func `members excluded by a shrink continue after the survivor is deleted`(isRestarted: Bool) throws {
        let fleet = try KernelFleet(3)
        let name = try ClusterName("c")
        try fleet.start("c", on: [1, 2, 3])
        let first = try #require(fleet.leader(of: "c"))
        #expect(try fleet.add(1, at: first) == 1)
        fleet.run(milliseconds: 2_000)
        for number in 1...2 { fleet.cut(fleet[3], fleet[number]) }
        fleet.run(milliseconds: 2_000)
        _ = try fleet[3].kernel.shrink(name)
        #expect(fleet.run { fleet.server("c", on: 3)?.core.role == .leader })
        fleet.run(milliseconds: 2_000)
        let others = { (1...2).first { fleet.server("c", on: $0)?.core.role == .leader } }
        #expect(try fleet.add(10, at: try #require(others())) == 11)

        try fleet[3].kernel.deleteServer(of: name)
        fleet.run(milliseconds: 1_000)
        if isRestarted {
            fleet.kill(fleet[3])
            try fleet.restart(fleet[3])
        }
        fleet.heal()
        fleet.run(milliseconds: 5_000)
        try #require(fleet.server("c", on: 1) != nil && fleet.server("c", on: 2) != nil, "no member is left")
        #expect(fleet.run(atMost: 30_000) { fleet.server("c", on: 3) != nil }, "the leader puts a new one there")
        #expect(fleet.run { fleet.leader(of: "c") != nil })
        #expect(try fleet.add(100, at: try #require(fleet.leader(of: "c"))) == 111)
    }
}
