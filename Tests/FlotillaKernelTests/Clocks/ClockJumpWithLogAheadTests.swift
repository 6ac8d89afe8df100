import FlotillaConsensus
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests a node on which one cluster's log has future timestamps, because the node's clock was once wrong. The other
/// logs have correct timestamps.
@Suite struct ClockJumpWithLogAheadTests {
    @Test func `a brief clock jump is ignored even if another log on the node has future timestamps`() throws {
        let hour = Duration.seconds(3_600)
        let fleet = try KernelFleet(1)
        fleet.clockLeads[fleet[1].name] = hour * 3
        fleet.run(milliseconds: 11_000)
        try fleet.start("ahead", on: [1])
        _ = try #require(try fleet.add(1, at: 1, of: "ahead"))
        fleet.kill(fleet[1])
        fleet.clockLeads = [:]
        try fleet.restart(fleet[1])
        #expect(fleet.run { fleet.leader(of: "ahead") == 1 })
        try fleet.start("c", on: [1])
        #expect(try fleet.leadOfNewEntry().isNear(.zero))
        fleet.clockLeads[fleet[1].name] = hour
        fleet.run(milliseconds: 200)
        #expect(try fleet.leadOfNewEntry().isNear(.zero))
        fleet.clockLeads = [:]
        fleet.run(milliseconds: 200)
        #expect(try fleet.leadOfNewEntry().isNear(.zero))
    }
}
