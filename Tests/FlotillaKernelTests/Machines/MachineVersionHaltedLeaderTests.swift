import FlotillaConsensus
import FlotillaMachine
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests members that are halted because their code does not support the cluster's state machine version. Such a member
/// may briefly become leader if no other member can.
@Suite struct MachineVersionHaltedLeaderTests {
    private func started() throws -> KernelFleet {
        let fleet = try KernelFleet(3, machines: .versioned(FirstCode.self))
        try fleet.start("c", machine: "versioned", on: [1, 2, 3])
        return fleet
    }

    private func restart<Code: MachineCode>(_ number: Int, with code: Code.Type, _ fleet: KernelFleet) throws {
        if fleet[number].isRunning { fleet.kill(fleet[number]) }
        fleet.machinesOfNodes[fleet[number].name] = .versioned(code)
        try fleet.restart(fleet[number])
    }

    /// Sends a command to the leader, and returns the reply that arrives within one second.
    private func add(_ fleet: KernelFleet) throws -> Int64? {
        let leader = try #require(fleet.leader(of: "c"))
        let client = fleet.client(of: fleet[leader])
        let number = client.add(1, to: try #require(fleet.server("c", on: leader)).uid)[0]
        fleet.run(milliseconds: 1_000)
        return client.number(number)
    }

    /// Node 3 is halted, and has acknowledged a command that node 2 has not received when the leader is killed. Node 3
    /// must therefore become leader, bring node 2 up to date, and transfer leadership. `HaltedMemberElectionTests` uses
    /// the same scenario.
    @Test func `a member with incompatible code does not halt the other members when it becomes leader`() throws {
        let fleet = try started()
        #expect(fleet.leader(of: "c") == 1)
        try restart(3, with: ThirdCode.self, fleet)
        fleet.run(milliseconds: 3_000)
        #expect(fleet.server("c", on: 3)?.failure?.isOfVersion ?? false)
        #expect(fleet.leader(of: "c") == 1)
        fleet.delay = { from, to in
            from === fleet.nodes[0] && to === fleet.nodes[1] ? Duration.milliseconds(20) : Duration.zero
        }
        let client = fleet.client(of: fleet[1])
        let uid = try #require(fleet.server("c", on: 1)).uid
        #expect(client.number(client.add(5, to: uid)[0]) == 5, "acknowledged")
        fleet.kill(fleet[1])
        fleet.delay = { _, _ in Duration.zero }
        fleet.run(milliseconds: 15_000)
        try fleet.restart(fleet[1])
        fleet.run(milliseconds: 15_000)
        for number in 1...2 {
            #expect(fleet.server("c", on: number)?.failure == nil, "node \(number) has the code that it always had")
        }
        #expect(try add(fleet) == 6)
    }

    /// The new code does not support the cluster's version. The problem becomes apparent when the last node is stopped
    /// for the upgrade, and all nodes are then rolled back.
    @Test func `an upgrade to code that does not support the cluster's version can be rolled back`() throws {
        let fleet = try started()
        #expect(try add(fleet) == 1)
        for number in 1...2 {
            try restart(number, with: ThirdCode.self, fleet)
            fleet.run(milliseconds: 5_000)
        }
        fleet.kill(fleet[3])
        fleet.run(milliseconds: 15_000)
        for number in 1...3 { try restart(number, with: FirstCode.self, fleet) }
        fleet.run(milliseconds: 15_000)
        #expect(try add(fleet) == 2)
    }
}
