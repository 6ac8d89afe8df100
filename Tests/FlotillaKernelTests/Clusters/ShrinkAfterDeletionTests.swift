import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests a cluster that was deleted on two of its three nodes, both of which crash before the third node learns of the
/// deletion. The third member then continues alone after a shrink.
@Suite struct ShrinkAfterDeletionTests {
    /// When the other nodes return, the surviving member is either stopped, or its node is restarting with a slow disk.
    @Test(arguments: [true, false])
    func `the surviving member keeps all acknowledged writes`(isStopped: Bool) throws {
        let fleet = try KernelFleet(3)
        let name = try ClusterName("c")
        try fleet.start("c", on: [1, 2, 3])
        if fleet.leader(of: "c") == 1 {
            let server = try #require(fleet.server("c", on: 1))
            fleet[1].kernel.transferLeadership(of: server, to: try #require(fleet.server("c", on: 2)).uid)
            #expect(fleet.run { fleet.leader(of: "c") == 2 })
        }
        let leader = try #require(fleet.leader(of: "c"))
        for number in 2...3 { fleet.cut(fleet[1], fleet[number]) }
        for sum in 1...20 as ClosedRange<Int64> { #expect(try fleet.add(1, at: leader) == sum) }
        _ = try fleet[leader].kernel.deleteCluster(named: name).get()
        #expect(fleet.run { (2...3).allSatisfy { fleet.server("c", on: $0) == nil } })
        for number in 2...3 { fleet.kill(fleet[number]) }
        fleet.heal()
        fleet.run(milliseconds: 2_000)
        _ = try fleet[1].kernel.shrink(name)
        #expect(fleet.run { fleet.leader(of: "c") == 1 })
        #expect(try fleet.add(100, at: 1) == 100)
        fleet.run(milliseconds: 2_000)

        if isStopped {
            #expect(fleet[1].kernel.stopServer(of: name) == nil)
        } else {
            fleet.kill(fleet[1])
            fleet[1].hasPromptDisk = false
            try fleet.restart(fleet[1])
        }
        for number in 2...3 { try fleet.restart(fleet[number]) }
        fleet.run(milliseconds: 3_000)
        if isStopped { #expect(fleet[1].kernel.startServer(of: name) == nil) }
        fleet[1].hasPromptDisk = true
        fleet.sync(fleet[1])
        #expect(fleet.run { fleet.leader(of: "c") == 1 })
        let last = try #require(fleet.leader(of: "c"), "it was deleted")
        #expect(try fleet.add(1, at: last) == 101)
    }
}
