import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests that the loss or deletion of one member is not mistaken for the deletion of the cluster, in particular by a
/// member that was down when the cluster started.
@Suite struct LateMemberTests {
    enum Fault: CaseIterable { case corrupted, deleted }

    /// A cluster starts while its third node is down. Another member is then lost, and the third node starts its member
    /// for the first time. If `isCut` is set, the third node is partitioned from the intact member for a while, so that
    /// it contacts only the lost member's node.
    @Test(arguments: Fault.allCases, [false, true])
    func `a member that starts late restores the majority after a loss`(fault: Fault, isCut: Bool) throws {
        let fleet = try KernelFleet(3)
        fleet.run(milliseconds: 500)
        fleet.kill(fleet[3])
        try fleet.start("c", on: [1, 2, 3])
        let leader = try #require(fleet.leader(of: "c"))
        let uid = try #require(fleet.server("c", on: leader)).uid
        let client = fleet.client(of: fleet[leader])
        #expect(client.number(client.add(7, to: uid)[0]) == 7)
        fleet.run(milliseconds: 3_000)
        let whole = 3 - leader
        switch fault {
        case .corrupted:
            fleet.kill(fleet[leader])
            try fleet.restart(fleet[leader], corrupted: [uid])
        case .deleted: try fleet[leader].kernel.deleteServer(of: ClusterName("c"))
        }
        fleet.run(milliseconds: 5_000)
        #expect(fleet.leader(of: "c") == nil, "one of three is not enough")
        try fleet.restart(fleet[3])
        if isCut {
            fleet[3].hasPromptDisk = false
            #expect(fleet.run { fleet.server("c", on: 3) != nil })
            fleet.cut(fleet[3], fleet[whole])
            fleet[3].hasPromptDisk = true
            fleet.sync(fleet[3])
            fleet.run(milliseconds: 3_000)
            fleet.heal()
        }
        #expect(fleet.run(atMost: 60_000) { fleet.leader(of: "c") != nil })
        let next = try #require(fleet.leader(of: "c"))
        let other = fleet.client(of: fleet[next])
        #expect(other.number(other.add(1, to: try #require(fleet.server("c", on: next)).uid)[0]) == 8)
    }

    @Test func `an unused cluster survives the deletion of one member`() throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        fleet.run(milliseconds: 100)
        try fleet[1].kernel.deleteServer(of: ClusterName("c"))
        fleet.run(milliseconds: 5)
        for node in fleet.nodes { fleet.kill(node) }
        for node in fleet.nodes { try fleet.restart(node) }
        #expect(fleet.run(atMost: 30_000) { fleet.leader(of: "c") != nil })
    }

    /// If `isCut` is set, the leader is partitioned from the member's node when the member is deleted.
    @Test(arguments: [false, true])
    func `a deleted member is replaced even if the leader learns of the deletion late`(isCut: Bool) throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        let leader = try #require(fleet.leader(of: "c"))
        let deleted = leader % 3 + 1
        let client = fleet.client(of: fleet[leader])
        #expect(client.number(client.add(1, to: try #require(fleet.server("c", on: leader)).uid)[0]) == 1)
        fleet.run(milliseconds: 2_000)
        if isCut { fleet.cut(fleet[leader], fleet[deleted]) }
        fleet.run(milliseconds: 1_000)
        try fleet[deleted].kernel.deleteServer(of: ClusterName("c"))
        fleet.run(milliseconds: 1_000)
        fleet.heal()
        #expect(fleet.run(atMost: 60_000) { fleet.server("c", on: deleted)?.core.configuration.voters.count == 3 })
        fleet.kill(fleet[6 - leader - deleted])
        #expect(fleet.run { fleet.leader(of: "c") != nil }, "two of three are there")
    }
}
