import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests two independent shrinks of the same three-member cluster. The cluster is shrunk to the member on node 2 (the
/// *first survivor*), whose node then crashes. The cluster is shrunk again to the member on node 1 (the *second
/// survivor*), and node 2 then returns.
@Suite struct SecondSurvivorTests {
    private let fleet: KernelFleet
    private let name: ClusterName

    init() throws {
        fleet = try KernelFleet(3)
        name = try ClusterName("c")
        try fleet.start("c", on: [1, 2, 3])
        fleet.run(milliseconds: 2_000)
        for number in [1, 3] { fleet.kill(fleet[number]) }
        fleet.run(milliseconds: 2_000)
        _ = try fleet[2].kernel.shrink(name)
        #expect(fleet.run { fleet.leader(of: "c") == 2 })
        fleet.run(milliseconds: 2_000)
        fleet.kill(fleet[2])

        try fleet.restart(fleet[1])
        fleet.run(milliseconds: 2_000)
        _ = try fleet[1].kernel.shrink(name)
        #expect(fleet.run { fleet.leader(of: "c") == 1 })
        #expect(try fleet.add(7, at: 1) == 7)
        fleet.run(milliseconds: 2_000)

        try fleet.restart(fleet[2])
        fleet.run(milliseconds: 2_000)
    }

    private func deleteFirst() throws {
        try fleet[2].kernel.deleteServer(of: name)
        fleet.run(milliseconds: 1_000)
    }

    /// Adds a voter on the node `number` to the cluster that resulted from the second shrink.
    private func add(on number: Int) throws {
        let first = try #require(fleet.server("c", on: 1))
        let client = fleet.client(of: fleet[1])
        let change = MemberChange.add(on: fleet[number].name, .voter)
        let asked = client.ask(.changeMembers(first.uid, change, waits: true, timeoutMilliseconds: 20_000))
        #expect(fleet.run(atMost: 20_000) { client.response(asked) != nil })
        guard case .memberChanged? = client.response(asked) else {
            Issue.record("not as planned: \(String(describing: client.response(asked)))")
            return
        }
    }

    /// Replaces the survivor of the first shrink with a new member of the second shrink's cluster, and then reconnects
    /// the nodes.
    ///
    /// - Parameter isRestarted: Whether the first survivor's node is restarted instead of only reconnecting.
    @Test(arguments: [false, true])
    func `records of an earlier shrink do not quarantine a later shrink's survivor`(isRestarted: Bool) throws {
        try deleteFirst()
        try add(on: 2)
        if isRestarted {
            fleet.kill(fleet[2])
            fleet.run(milliseconds: 1_000)
            try fleet.restart(fleet[2])
        } else {
            fleet.cut(fleet[1], fleet[2])
            fleet.run(milliseconds: 1_000)
            fleet.heal()
        }
        fleet.run(milliseconds: 5_000)
        #expect(fleet.server("c", on: 1) != nil, "the only voter with all that was acknowledged is given up")
        #expect(fleet.run { fleet.leader(of: "c") != nil })
        let leader = try #require(fleet.leader(of: "c"))
        #expect(try fleet.add(1, at: leader) == 8)
    }

    /// Adds a member on the node of the first shrink's survivor while that node is partitioned.
    ///
    /// - Parameter isDeleted: Whether the first shrink's survivor was deleted beforehand.
    @Test(arguments: [false, true])
    func `a member can be added on the partitioned node of an earlier shrink's survivor`(isDeleted: Bool) throws {
        if isDeleted { try deleteFirst() }
        fleet.cut(fleet[1], fleet[2])
        _ = try fleet[1].kernel.addMember(to: name, on: fleet[2].name, role: .nonVoter).get()
        fleet.run(milliseconds: 1_000)
        fleet.heal()
        fleet.run(milliseconds: 5_000)
        try #require(fleet.server("c", on: 1) != nil, "the only voter with all that was acknowledged is given up")
        #expect(try fleet.add(1, at: 1) == 8)
    }

    /// An operator deletes the cluster that resulted from the first shrink, which has the longer log. The survivor of
    /// the second shrink then adds a member on the same node.
    @Test func `deleting the cluster of one shrink does not delete the cluster of a rival shrink`() throws {
        for _ in 1...10 { _ = try fleet.add(1, at: 2) }
        let end = try fleet[2].kernel.deleteCluster(named: name).get()
        #expect(fleet.run { fleet.server("c", on: 2) == nil })
        let first = try #require(fleet.server("c", on: 1))
        try #require(first.core.commitIndex < end, "not as planned")
        #expect(fleet.waitForLeader())
        _ = try fleet[1].kernel.addMember(to: name, on: fleet[2].name, role: .nonVoter).get()
        fleet.run(milliseconds: 35_000)
        try #require(fleet.server("c", on: 1) != nil, "the only voter with all that was acknowledged is deleted")
        #expect(fleet.server("c", on: 2) != nil)
        #expect(try fleet.add(1, at: 1) == 8)
    }

    /// Both survivors have been leader in the same term, and the first survivor's node has a record that its cluster
    /// was deleted.
    @Test func `a shrunk cluster can add a member on a node that has deleted a rival shrink's cluster`() throws {
        _ = try fleet[2].kernel.deleteCluster(named: name).get()
        #expect(fleet.run { fleet.server("c", on: 2) == nil })
        fleet.run(milliseconds: 5_000)
        try add(on: 2)
        #expect(try fleet.add(1, at: 1) == 8)
    }

    /// The second shrink's cluster has two voters, so its terms alone do not prove that the deletion belongs to another
    /// history.
    @Test func `deleting a rival shrink's cluster deletes no member of a cluster that has grown again`() throws {
        for _ in 1...20 { _ = try fleet.add(1, at: 2) }
        fleet.cut(fleet[1], fleet[2])
        try fleet.restart(fleet[3])
        #expect(fleet.run { fleet.server("c", on: 3) == nil })
        try add(on: 3)
        fleet.cut(fleet[3], fleet[2])
        let end = try fleet[2].kernel.deleteCluster(named: name).get()
        #expect(fleet.run { fleet.server("c", on: 2) == nil })
        let members = [1, 3].compactMap { fleet.server("c", on: $0) }
        try #require(members.count == 2 && members.allSatisfy { $0.core.commitIndex < end }, "not as planned")
        _ = try fleet[1].kernel.addMember(to: name, on: fleet[2].name, role: .nonVoter).get()
        fleet.run(milliseconds: 1_000)
        fleet.heal()
        fleet.run(milliseconds: 35_000)
        for member in members { #expect(!member.isObsolete, "a member of the second survivor was deleted") }
        #expect(fleet.server("c", on: 2) != nil)
        #expect(try fleet.add(1, at: try #require(fleet.leader(of: "c"))) == 8)
    }

    /// Each reported deletion has a later term than any term of the second shrink's cluster, and is not in that
    /// cluster's log.
    @Test func `deletions reported for two other histories do not delete a shrunk cluster's members`() throws {
        try fleet.restart(fleet[3])
        #expect(fleet.run { fleet.server("c", on: 3) == nil })
        try add(on: 3)
        let first = try #require(fleet.server("c", on: 1))
        let peer = try #require(fleet[1].kernel.peersByID[fleet[3].id])
        let term = first.core.term
        for _ in 1...2 {
            let end = PeerMessage.DeletedCluster(
                cluster: first.creation.clusterID, index: LogIndex(first.core.lastIndex.rawValue + 100),
                term: first.core.term.next)
            fleet[1].kernel.receiveClusterEnds([end], from: peer)
            fleet.run(milliseconds: 25_000)
            try #require(!first.isObsolete, "a member of the second survivor was deleted")
            #expect(first.core.term == term && fleet.waitForLeader())
        }
        #expect(fleet[1].events.count { $0 == .endRefused(first.creation.id, toldBy: fleet[3].name) } == 1)
    }

    /// While its other voter is down, the second shrink's cluster cannot elect a leader.
    @Test func `deleting a rival shrink's cluster deletes no member of a cluster without a majority`()
        throws
    {
        try addThird()
        fleet.kill(fleet[3])
        try endFirst()
        let second = try #require(fleet.server("c", on: 1))
        fleet.run(milliseconds: 65_000)
        try #require(!second.isObsolete, "a member of the second survivor was deleted")
        try fleet.restart(fleet[3])
        #expect(fleet.waitForLeader())
        #expect(try fleet.add(1, at: try #require(fleet.leader(of: "c"))) == 8)
    }

    /// The second shrink's survivor is down, so the stopped member cannot reach any member that it knows.
    @Test func `deleting a rival shrink's cluster does not delete a stopped member of the other history`() throws {
        try addThird()
        #expect(fleet[3].kernel.stopServer(of: name) == nil)
        fleet.run(milliseconds: 1_000)
        fleet.kill(fleet[1])
        try endFirst()
        fleet.run(milliseconds: 5_000)
        #expect(fleet[3].kernel.startServer(of: name) == nil, "a member of the second survivor was deleted")
        try fleet.restart(fleet[1])
        // Give the restarted node time to receive the report of the other history's deletion too.
        fleet.run(milliseconds: 3_000)
        #expect(fleet.waitForLeader())
        #expect(try fleet.add(1, at: try #require(fleet.leader(of: "c"))) == 8)
    }

    /// Adds a second voter to the second shrink's cluster, after making the log of the first shrink's survivor the
    /// longer log.
    private func addThird() throws {
        for _ in 1...20 { _ = try fleet.add(1, at: 2) }
        try fleet.restart(fleet[3])
        #expect(fleet.run { fleet.server("c", on: 3) == nil })
        try add(on: 3)
        fleet.run(milliseconds: 1_000)
    }

    /// Deletes the cluster that resulted from the first shrink.
    private func endFirst() throws {
        let end = try fleet[2].kernel.deleteCluster(named: name).get()
        #expect(fleet.run { fleet.server("c", on: 2) == nil })
        for number in [1, 3] {
            guard let member = fleet.server("c", on: number) else { continue }
            try #require(member.core.commitIndex < end, "not as planned")
        }
    }

    /// The second shrink's cluster adds a member on the first survivor's node while the first survivor still exists.
    /// Its members therefore send their state to the first survivor, which has a longer log and does not know them.
    @Test func `the survivor of a shrink does not tell a rival history's members that they were removed`() throws {
        for _ in 1...20 { _ = try fleet.add(1, at: 2) }
        try fleet.restart(fleet[3])
        #expect(fleet.run { fleet.server("c", on: 3) == nil })
        try add(on: 3)
        _ = try fleet[1].kernel.addMember(to: name, on: fleet[2].name, role: .nonVoter).get()
        fleet.run(milliseconds: 10_000)
        let member = try #require(fleet.server("c", on: 3))
        let first = try #require(fleet.server("c", on: 2))
        try #require(first.core.commitIndex > member.core.commitIndex, "not as planned")
        #expect(!member.core.isRemoved && member.core.leader == fleet.server("c", on: 1)?.uid)
    }

    /// Repeats the previous test while the second shrink's survivor is down. The remaining member of that cluster has
    /// no leader, and is unknown to the first shrink's survivor.
    @Test func `the survivor of a shrink does not tell a leaderless rival member that it was removed`() throws {
        try addThird()
        _ = try fleet[1].kernel.addMember(to: name, on: fleet[2].name, role: .nonVoter).get()
        fleet.run(milliseconds: 3_000)
        fleet.kill(fleet[1])
        fleet.run(milliseconds: 5_000)
        let member = try #require(fleet.server("c", on: 3))
        let first = try #require(fleet.server("c", on: 2))
        try #require(member.core.leader == nil && first.core.commitIndex > member.core.commitIndex, "not as planned")
        #expect(!member.core.isRemoved)
        try fleet.restart(fleet[1])
        #expect(fleet.waitForLeader())
    }

    /// Nodes of the first release do not understand an exclusion by a shrink, but do understand a removal.
    @Test func `an excluded member that follows another excluded member is told that it was removed`() throws {
        let survivor = try #require(fleet.server("c", on: 1))
        let member = try #require(fleet.server("c", on: 2))
        let leader = try #require(survivor.fleet.excluded.first { $0.uid != member.uid })
        let peer = try #require(fleet[1].kernel.peersByID[fleet[2].id])
        let belief = PeerMessage.Leaderships.Cluster(
            cluster: survivor.creation.clusterID, server: member.uid, term: Term(2), leader: leader.uid)
        fleet[1].sentToPeers.removeAll()
        fleet[1].kernel.engine.receive(
            PeerMessage.Leaderships(wantsAnswer: false, isLast: false, clusters: [belief]), from: peer)
        fleet.settle()
        #expect(fleet[1].sentToPeers.contains(.removed))
    }

    /// A third shrink keeps the new member on the first survivor's node. That shrink excludes the second survivor, for
    /// which the node already has an exclusion record from the first shrink.
    @Test func `the survivor of a shrink accepts its exclusion by a later shrink of its own cluster`() throws {
        try deleteFirst()
        try add(on: 2)
        try fleet.restart(fleet[3])
        #expect(fleet.run { fleet.server("c", on: 3) == nil })
        try add(on: 3)
        fleet.run(milliseconds: 2_000)
        for number in [1, 3] { fleet.kill(fleet[number]) }
        fleet.run(milliseconds: 2_000)
        _ = try fleet[2].kernel.shrink(name)
        #expect(fleet.run { fleet.leader(of: "c") == 2 })
        #expect(try fleet.add(1, at: 2) == 8)
        fleet.run(milliseconds: 1_000)
        fleet.kill(fleet[2])
        try fleet.restart(fleet[2])
        fleet.run(milliseconds: 1_000)
        try fleet.restart(fleet[1])
        // The member must learn of its exclusion when its node connects, before its election timeout expires.
        #expect(fleet.run(atMost: 450) { fleet.server("c", on: 1) == nil })
        try fleet.restart(fleet[3])
        fleet.run(milliseconds: 5_000)
        #expect(fleet.server("c", on: 3) == nil && fleet.leader(of: "c") == 2)
        #expect(try fleet.add(1, at: 2) == 9)
    }
}
