import FlotillaConsensus
import FlotillaMachine
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests a container that is started without its volume and from the wrong image, whose executable lacks a cluster's
/// state machine.
@Suite struct EmptyNodeWithoutMachineTests {
    @Test func `a member is not rebuilt on an empty node that lacks its state machine`() throws {
        var configuration = KernelConfiguration()
        configuration.rebuildAfter = .seconds(20)
        let fleet = try KernelFleet(3, configuration: configuration)
        fleet.run(milliseconds: 50)
        try fleet.start("c", on: [1, 2, 3])
        let disk = fleet[3].id
        let member = try #require(fleet.server("c", on: 3)).uid
        fleet.kill(fleet[3])
        fleet.run(milliseconds: 1_000)
        fleet.machinesOfNodes[fleet[3].name] = MachineRegistry()
        try fleet.wipe(fleet[3], as: NodeID(high: 9, low: 3))
        fleet.run(milliseconds: 60_000)
        let refusals = fleet[1].events.filter { if case .memberRefused = $0 { true } else { false } }
        #expect(refusals.count == 1, "the log says why nothing is replaced")

        fleet.kill(fleet[3])
        fleet.machinesOfNodes = [:]
        try fleet.restart(fleet[3], as: disk)
        fleet.run(milliseconds: 5_000)
        #expect(try #require(fleet.server("c", on: 1)).core.committedConfiguration.isVoter(member))
    }
}
