import FlotillaConsensus
import FlotillaFleet
import FlotillaLog
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests members that are found to have lost data when their node starts.
@Suite struct LostServerTests {
    private let fleet: KernelFleet
    private let leader: Int
    private let follower: Int
    private let old: ServerUID

    /// Creates three nodes with two clusters, and kills the node of one follower of the first cluster. The tests
    /// corrupt that follower when they restart its node.
    init() throws {
        fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        try fleet.start("d", on: [1, 2, 3])
        leader = try #require(fleet.leader(of: "c"))
        follower = leader % 3 + 1
        old = try #require(fleet.server("c", on: follower)).uid
        let client = fleet.client(of: fleet[leader])
        #expect(client.number(client.add(5, to: try #require(fleet.server("c", on: leader)).uid)[0]) == 5)
        fleet.settle()
        fleet.kill(fleet[follower])
    }

    private func isReplaced(on number: Int) -> Bool {
        guard let server = fleet.server("c", on: number), server.uid != old else { return false }
        return server.core.committedConfiguration.isVoter(server.uid) && server.applied == server.core.lastIndex
            && server.core.leader != nil
    }

    @Test func `the leader replaces a corrupted member, and the node's other members keep running`() throws {
        try fleet.restart(fleet[follower], corrupted: [old])
        let other = try #require(fleet.server("d", on: follower))
        #expect(fleet.server("c", on: follower) == nil)
        #expect(fleet.run { isReplaced(on: follower) })
        #expect(other.core.leader != nil && !other.isObsolete)
        let configuration = try #require(fleet.server("c", on: leader)).core.configuration
        #expect(configuration.members.count == 3 && configuration.member(old) == nil)
        #expect(fleet[leader].events.contains(.memberReplaced(try ClusterName("c"), fleet[follower].name)))
        #expect(fleet[follower].kernel.servers.lost.isEmpty, "what is replaced is deleted")
        #expect(fleet[follower].log.contains { if case .serverDeleted(old, _, _, _) = $0 { true } else { false } })
    }

    /// An uncommitted replacement can be undone. The leader must then learn about the corrupted member again, and
    /// repeat the replacement.
    @Test func `a corrupted member is kept until its replacement is committed`() throws {
        let others = (1...3).filter { $0 != follower }
        for number in others { fleet[number].hasPromptDisk = false }
        try fleet.restart(fleet[follower], corrupted: [old])
        fleet.run(milliseconds: 2_000)
        #expect(fleet.server("c", on: follower) == nil && fleet[follower].kernel.servers[lost: old] != nil)
        // Simulate a power failure on the other nodes, which discards the uncommitted membership change.
        for number in others {
            fleet.kill(fleet[number])
            fleet[number].unsynced = []
            fleet[number].hasPromptDisk = true
            try fleet.restart(fleet[number])
            #expect(fleet.server("c", on: number)?.core.configuration.member(old) != nil)
        }
        #expect(fleet.run(atMost: 30_000) { isReplaced(on: follower) })
        for number in 1...3 {
            #expect(fleet.server("c", on: number)?.core.committedConfiguration.member(old) == nil)
        }
    }

    @Test func `a lost member does not vote, and appears as lost in the node's overview`() throws {
        for node in fleet.nodes { fleet.kill(node) }
        try fleet.restart(fleet[follower], corrupted: [old])
        let second = (1...3).first { $0 != leader && $0 != follower }
        try fleet.restart(fleet[try #require(second)])
        fleet.run(milliseconds: 5_000)
        #expect(fleet.leader(of: "c") == nil && fleet.leader(of: "d") != nil)
        let shown = fleet[follower].kernel.overview().servers.first { $0.uid == old }
        #expect(shown?.state == "lost" && shown?.note.contains("a file at offset 7") == true)
        // When a majority of intact members is available, the lost member is replaced.
        try fleet.restart(fleet[leader])
        #expect(fleet.run { isReplaced(on: follower) })
    }

    @Test func `a corrupted member stays lost even if its files appear intact at the next start`() throws {
        for node in fleet.nodes where node.isRunning { fleet.kill(node) }
        try fleet.restart(fleet[follower], corrupted: [old])
        fleet.run(milliseconds: 100)
        fleet.kill(fleet[follower])
        try fleet.restart(fleet[follower])
        #expect(fleet[follower].kernel.servers[lost: old] != nil)
        #expect(fleet.server("c", on: follower) == nil)
        // When the other members restart, the lost member is replaced and not revived.
        for number in 1...3 where number != follower { try fleet.restart(fleet[number]) }
        #expect(fleet.run { isReplaced(on: follower) })
    }

    @Test func `a newly elected leader also replaces a corrupted member`() throws {
        try fleet.restart(fleet[follower], corrupted: [old])
        // Run only until the leader has learned about the lost member, which is too early for the replacement to
        // finish.
        _ = fleet.run(atMost: 1_000) { fleet.server("c", on: leader)?.fleet.unusable.lost == [old] }
        fleet.kill(fleet[leader])
        try fleet.restart(fleet[leader])
        #expect(fleet.run { isReplaced(on: follower) })
    }

    @Test func `a member with an inconsistent Raft log becomes lost, and its node still starts`() throws {
        let node = fleet[follower]
        node.log.append(.hardState(old, HardState(term: 0, vote: nil)))
        try fleet.restart(node)
        #expect(node.kernel.servers[lost: old] != nil)
        #expect(fleet.run { isReplaced(on: follower) })
    }
}
