import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests two rival copies of a cluster, created by separate shrinks on nodes 1 and 2. The copy on node 1 has added a
/// voter on node 3. It has also added a member on node 2, which node 2 refuses to host while the rival copy exists.
@Suite struct RivalEndWithStoppedVoterTests {
    private let fleet: KernelFleet
    private let name: ClusterName

    init() throws {
        fleet = try KernelFleet(3)
        name = try ClusterName("c")
        try fleet.start("c", on: [1, 2, 3])
        fleet.run(milliseconds: 2_000)
        for number in [1, 3] { fleet.kill(fleet[number]) }
        try goOnAlone(on: 2)
        // Make the log of the rival copy on node 2 the longer log.
        for _ in 1...20 { _ = try fleet.add(1, at: 2) }
        fleet.kill(fleet[2])
        try fleet.restart(fleet[1])
        try goOnAlone(on: 1)
        #expect(try fleet.add(7, at: 1) == 7)

        for number in [2, 3] { try fleet.restart(fleet[number]) }
        #expect(fleet.run { fleet.server("c", on: 3) == nil })
        for number in [3, 2] {
            fleet.run(milliseconds: 2_000)
            _ = try fleet[1].kernel.addMember(to: name, on: fleet[number].name, role: .voter).get()
            fleet.run(milliseconds: 3_000)
        }
        let members = try #require(fleet.server("c", on: 3)).core.configuration
        try #require(members.voters.count == 2 && members.members.count == 3, "not as planned")
    }

    private func goOnAlone(on number: Int) throws {
        fleet.run(milliseconds: 2_000)
        _ = try fleet[number].kernel.shrink(name)
        #expect(fleet.run { fleet.leader(of: "c") == number })
        fleet.run(milliseconds: 2_000)
    }

    /// Both voters' nodes are up, but one voter is stopped, so the cluster cannot elect a leader to prove that it still
    /// exists.
    ///
    /// - Parameter stopped: the node whose voter is stopped.
    @Test(arguments: [1, 3]) func `deleting the rival copy deletes no other voter`(stopped: Int) throws {
        let running = try #require(fleet.server("c", on: stopped == 1 ? 3 : 1))
        #expect(fleet[stopped].kernel.stopServer(of: name) == nil)
        fleet.run(milliseconds: 1_000)
        let end = try fleet[2].kernel.deleteCluster(named: name).get()
        try #require(running.core.commitIndex < end, "not as planned")
        fleet.run(milliseconds: 95_000)

        #expect(!running.isObsolete, "the voter that runs was deleted")
        try #require(fleet[stopped].kernel.startServer(of: name) == nil, "the stopped voter was deleted")
        fleet.run(milliseconds: 35_000)
        #expect(fleet.waitForLeader())
        #expect(try fleet.add(1, at: try #require(fleet.leader(of: "c"))) == 8)
    }
}
