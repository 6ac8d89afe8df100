import FlotillaConsensus
import FlotillaMachine
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests a state machine upgrade in which one node is down when the last of the other nodes receives the new code.
@Suite struct MachineVersionNodeDownTests {
    private func upgrade(_ number: Int, _ fleet: KernelFleet) throws {
        fleet.kill(fleet[number])
        fleet.machinesOfNodes[fleet[number].name] = .versioned(SecondCode.self)
        try fleet.restart(fleet[number])
        fleet.run(milliseconds: 3_000)
        #expect(fleet.leader(of: "c") != nil)
    }

    /// Node 5 is upgraded first, and is rolled back to the old code while the last of the other nodes is upgraded.
    @Test func `the version is not upgraded while a node is down, as the node may return with old code`() throws {
        let fleet = try KernelFleet(5, machines: .versioned(FirstCode.self))
        try fleet.start("c", machine: "versioned", on: [1, 2, 3, 4, 5])
        for number in [5, 1, 2, 3] { try upgrade(number, fleet) }
        #expect(fleet.server("c", on: 5)?.machineVersion == 0, "node 4 has the old code")
        fleet.kill(fleet[5])
        try upgrade(4, fleet)
        fleet.run(milliseconds: 3_000)
        fleet.machinesOfNodes[fleet[5].name] = .versioned(FirstCode.self)
        try fleet.restart(fleet[5])
        fleet.run(milliseconds: 5_000)
        #expect(fleet.server("c", on: 5)?.failure == nil, "no member ever falls back (MachineUpgrade.all)")
        // The cluster upgrades its version when node 5 has the new code again.
        try upgrade(5, fleet)
        #expect(fleet.run { (1...5).allSatisfy { fleet.server("c", on: $0)?.machineVersion == 2 } })
    }
}
