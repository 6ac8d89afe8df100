import FlotillaConsensus
import FlotillaMachine
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests members whose code does not support the cluster's state machine version. After a restart, they discover this
/// only when they replay the upgrade.
@Suite struct HaltedLeaderHandoverTests {
    /// Nodes 1 and 2 run old code, and the cluster upgrades to a new version with `MachineUpgrade.quorum`. The members
    /// on nodes 1 and 2 halt and do not campaign. All nodes then restart, so that these members no longer know that
    /// they cannot serve.
    @Test(arguments: [3, 5])
    func `a leader with outdated code transfers leadership to a capable member`(count: Int) throws {
        var configuration = KernelConfiguration()
        configuration.machineUpgrade = .quorum
        let fleet = try KernelFleet(count, machines: .versioned(FirstCode.self), configuration: configuration)
        try fleet.start("c", machine: "versioned", on: Array(1...count))
        for number in 3...count {
            fleet.kill(fleet[number])
            fleet.machinesOfNodes[fleet[number].name] = .versioned(SecondCode.self)
            try fleet.restart(fleet[number])
            fleet.run(milliseconds: 1_000)
        }
        if let leader = fleet.leader(of: "c"), leader < 3 { try transfer(from: leader, to: 3, fleet) }
        #expect(fleet.run { [1, 2].allSatisfy { fleet.server("c", on: $0)?.failure?.isOfVersion ?? false } })
        #expect(try add(fleet) != nil, "the cluster serves while a node with new code leads")

        for number in 1...count { fleet.kill(fleet[number]) }
        // Start the nodes with old code first, so that one of them hosts the leader. A cluster of five needs a third
        // node for a majority.
        for number in 1...(count == 3 ? 2 : 3) { try fleet.restart(fleet[number]) }
        #expect(fleet.run { fleet.leader(of: "c") != nil })
        for number in (count == 3 ? 3 : 4)...count { try fleet.restart(fleet[number]) }
        fleet.run(milliseconds: 10_000)
        #expect(try #require(fleet.leader(of: "c")) > 2)
        #expect(try add(fleet) != nil, "nobody serves, though a majority is up and one of them could")
    }

    private func transfer(from old: Int, to new: Int, _ fleet: KernelFleet) throws {
        let uid = try #require(fleet.server("c", on: old)).uid
        _ = fleet.client(of: fleet[old]).ask(
            .transferLeadership(uid, to: fleet[new].name, timeoutMilliseconds: 1_000))
        fleet.run(milliseconds: 2_000)
    }

    /// Sends an addition to the leader, and returns the reply, or `nil` if there is none within a second.
    private func add(_ fleet: KernelFleet) throws -> Int64? {
        let leader = try #require(fleet.leader(of: "c"))
        let client = fleet.client(of: fleet[leader])
        let number = client.add(1, to: try #require(fleet.server("c", on: leader)).uid)[0]
        fleet.run(milliseconds: 1_000)
        return client.number(number)
    }
}
