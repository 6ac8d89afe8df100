import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests a cluster deletion that is committed only after an intermediate leader.
///
/// The `endOfLife` entry is only on the leader's disk when the leader crashes. A second leader crashes after writing
/// its first entry. The first leader then returns and commits the deletion.
@Suite struct DeletionCommittedLateTests {
    @Test func `the intermediate leader is deleted too, and the cluster's name can be reused`() throws {
        let fleet = try KernelFleet(3)
        let name = try ClusterName("c")
        try fleet.start("c", on: [1, 2, 3])
        fleet.run(milliseconds: 100)
        let first = try #require(fleet.leader(of: "c"))
        // With this delay, a new leader writes its first entry long before the others get it.
        fleet.delay = { _, _ in Duration.milliseconds(20) }
        for number in 1...3 where number != first { fleet.cut(fleet[first], fleet[number]) }
        _ = try fleet[first].kernel.deleteCluster(named: name).get()
        fleet.settle()
        fleet.kill(fleet[first])
        #expect(fleet.run { fleet.leader(of: "c") != nil })
        let second = try #require(fleet.leader(of: "c"))
        fleet.kill(fleet[second])
        fleet.delay = { _, _ in .zero }
        fleet.heal()

        try fleet.restart(fleet[first])
        let others = [1, 2, 3].filter { $0 != second }
        #expect(fleet.run(atMost: 20_000) { others.allSatisfy { fleet.server("c", on: $0) == nil } })
        try fleet.restart(fleet[second])
        #expect(fleet.server("c", on: second) != nil)
        #expect(
            fleet.run { fleet.server("c", on: second) == nil }, "its entry was never committed, and it has not gone on")
        #expect(try fleet.start("c", on: [1, 2, 3]).notStarted.isEmpty)
    }
}
