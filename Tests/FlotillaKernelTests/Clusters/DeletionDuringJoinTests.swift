import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests a node that crashes right after creating a new member, and is down while the cluster is deleted. The member
/// knows only the cluster's initial members, which no longer exist.
@Suite struct DeletionDuringJoinTests {
    @Test func `a member that has not joined yet is deleted with its cluster`() throws {
        let fleet = try KernelFleet(3)
        let name = try ClusterName("c")
        try fleet.start("c", on: [1])
        _ = try fleet[1].kernel.addMember(to: name, on: fleet[2].name, role: .voter).get()
        #expect(fleet.run { fleet.server("c", on: 1)?.core.committedConfiguration.voters.count == 2 })
        fleet.run(milliseconds: 100)
        _ = try fleet[1].kernel.removeMember(ServerID(cluster: name, node: fleet[1].name), from: name).get()
        #expect(fleet.run { fleet.leader(of: "c") == 2 })
        fleet.run(milliseconds: 500)
        fleet.kill(fleet[1])

        fleet[3].hasPromptDisk = false
        _ = try fleet[2].kernel.addMember(to: name, on: fleet[3].name, role: .nonVoter).get()
        #expect(fleet.run { fleet.server("c", on: 3) != nil })
        fleet[3].unsynced.removeAll { if case .serverCreated = $0 { false } else { true } }
        fleet.sync(fleet[3])
        fleet.kill(fleet[3])
        fleet[3].hasPromptDisk = true
        fleet.run(milliseconds: 1_000)
        _ = try fleet[2].kernel.deleteCluster(named: name).get()
        #expect(fleet.run { fleet.server("c", on: 2) == nil })

        try fleet.restart(fleet[3])
        #expect(fleet.server("c", on: 3) != nil)
        #expect(fleet.run { fleet.server("c", on: 3) == nil }, "it knows only the first members, and they are gone")
    }
}
