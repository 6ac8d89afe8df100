import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests a five-member cluster that was shrunk to one member, after which the excluded members return. The surviving
/// member reaches only one of them, and the other three form a majority of the old configuration.
@Suite struct ExcludedMemberPassedOnTests {
    @Test(arguments: [false, true])
    func `a member excluded by a shrink forwards the news to other excluded members`(restarts: Bool) throws {
        let fleet = try KernelFleet(5)
        try fleet.start("c", on: [1, 2, 3, 4, 5])
        #expect(fleet.run { fleet.leader(of: "c") != nil })
        fleet.run(milliseconds: 2_000)
        for number in 2...5 { fleet.kill(fleet[number]) }
        fleet.run(milliseconds: 2_000)
        _ = try fleet[1].kernel.shrink(ClusterName("c"))
        #expect(fleet.run { fleet.leader(of: "c") == 1 })
        for number in 3...5 { fleet.cut(fleet[1], fleet[number]) }
        try fleet.restart(fleet[2])
        #expect(fleet.run { fleet.server("c", on: 2) == nil })
        if restarts {
            fleet.run(milliseconds: 500)
            fleet.kill(fleet[2])
            try fleet.restart(fleet[2])
        }
        for number in 3...5 { try fleet.restart(fleet[number]) }
        fleet.run(milliseconds: 20_000)
        for number in 2...5 {
            #expect(fleet.server("c", on: number) == nil, "n\(number)")
            #expect(fleet[number].kernel.servers.lost.count == 1, "its data stays")
        }
        #expect(fleet.leader(of: "c") == 1)
    }
}
