import FlotillaConsensus
import FlotillaMachine
import FlotillaMachines
import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

@Suite struct DeletionAfterShrinkTests {
    @Test func `a deletion after a shrink reaches a member that was down, even after all nodes restart`() throws {
        let fleet = try KernelFleet.healing("aaa")
        let name = try ClusterName("c")
        try fleet.create(size: 1, on: [1])
        try #require(fleet.ask(.forceShrink(name, nil), at: 1) == .done)
        fleet.ask(.setIntent(try fleet.servingLeader().server.uid, Intent(voters: 3, isManaged: true)), at: 1)
        try #require(fleet.run { fleet.voters() == [1, 2, 3] })
        fleet.kill(fleet[3])
        let (leader, node) = try fleet.servingLeader()
        try #require(fleet.ask(.deleteCluster(leader.uid, timeoutMilliseconds: 5_000), at: node) == .done)
        for number in 1...3 { try fleet.restart(number) }
        #expect(fleet.run { fleet.server("c", on: 3) == nil })
    }
}
