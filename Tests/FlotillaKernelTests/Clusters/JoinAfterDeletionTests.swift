import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests a cluster that was deleted on two of its three nodes, and whose third member continues alone after a shrink
/// and then adds members.
@Suite struct JoinAfterDeletionTests {
    /// Node 3 has a tombstone for the cluster. It returns when the new member on node 2 knows its leader's term but has
    /// no entries yet.
    @Test func `a joining member is not deleted by a deletion that its cluster has survived`() throws {
        let fleet = try KernelFleet(3)
        let name = try ClusterName("c")
        try fleet.start("c", on: [1, 2, 3])
        if fleet.leader(of: "c") == 1 {
            let server = try #require(fleet.server("c", on: 1))
            fleet[1].kernel.transferLeadership(of: server, to: try #require(fleet.server("c", on: 2)).uid)
            #expect(fleet.run { fleet.leader(of: "c") == 2 })
        }
        for number in 2...3 { fleet.cut(fleet[1], fleet[number]) }
        _ = try fleet[try #require(fleet.leader(of: "c"))].kernel.deleteCluster(named: name).get()
        #expect(fleet.run { (2...3).allSatisfy { fleet.server("c", on: $0) == nil } })
        for number in 2...3 { fleet.kill(fleet[number]) }
        fleet.heal()
        fleet.run(milliseconds: 2_000)
        _ = try fleet[1].kernel.shrink(name)
        #expect(fleet.run { fleet.leader(of: "c") == 1 })

        try fleet.restart(fleet[2])
        #expect(fleet.run { fleet[1].kernel.engine.isConnected(to: fleet[2].name) })
        fleet.run(milliseconds: 2_000)
        let names = [fleet[1].name, fleet[2].name]
        fleet.delay = { from, to in [from.name, to.name] == names ? .milliseconds(100) : .zero }
        _ = try fleet[1].kernel.addMember(to: name, on: fleet[2].name, role: .promotable(target: .zero)).get()
        #expect(fleet.run { fleet.server("c", on: 2).map { $0.core.term.rawValue > RaftServer.termsSkipped } ?? false })
        fleet.cut(fleet[1], fleet[2])
        let joining = try #require(fleet.server("c", on: 2))
        #expect(joining.core.lastIndex == .zero)
        try fleet.restart(fleet[3])
        fleet.run(milliseconds: 3_000)
        #expect(fleet.server("c", on: 2) === joining)
    }
}
