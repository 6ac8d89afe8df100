import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaKernel

/// One of three members was made the only one, and its node died, too. Then another one was found and made the only
/// one. Now the node of the first survivor is back.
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

    /// Adds a voter to the second survivor's cluster.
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

    /// - Parameter isRestarted: whether the node is restarted, and does not only connect again.
    @Test(arguments: [false, true])
    func `the node of the first survivor does not call the second one left behind`(isRestarted: Bool) throws {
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

    /// - Parameter isDeleted: whether the first survivor was deleted, or is still there.
    @Test(arguments: [false, true])
    func `a member may be added there while the nodes are not connected`(isDeleted: Bool) throws {
        if isDeleted { try deleteFirst() }
        fleet.cut(fleet[1], fleet[2])
        _ = try fleet[1].kernel.addMember(to: name, on: fleet[2].name, role: .nonVoter).get()
        fleet.run(milliseconds: 1_000)
        fleet.heal()
        fleet.run(milliseconds: 5_000)
        try #require(fleet.server("c", on: 1) != nil, "the only voter with all that was acknowledged is given up")
        #expect(try fleet.add(1, at: 1) == 8)
    }

    /// An operator ends the first survivor's cluster as a whole. That log is the longer one. Then the second survivor gets a
    /// member on that node.
    @Test func `the end of the first survivor's cluster is not that of the second one's`() throws {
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

    /// Both have led the same term. The node of the first survivor remembers that its cluster has ended there.
    @Test func `the second survivor gets a member where the first one's cluster has ended`() throws {
        _ = try fleet[2].kernel.deleteCluster(named: name).get()
        #expect(fleet.run { fleet.server("c", on: 2) == nil })
        fleet.run(milliseconds: 5_000)
        try add(on: 2)
        #expect(try fleet.add(1, at: 1) == 8)
    }

    /// The second survivor has two voters, so its terms alone do not show that it is another history that has ended.
    @Test func `the end of the first survivor's cluster deletes no members of the second one`() throws {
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
        for member in members { #expect(!member.isDeleted, "a member of the second survivor was deleted") }
        #expect(fleet.server("c", on: 2) != nil)
        #expect(try fleet.add(1, at: try #require(fleet.leader(of: "c"))) == 8)
    }

    /// Each end is in a later term than all that the second survivor's cluster has had, but not in its log.
    @Test func `the ends of two other histories delete no members of the second survivor`() throws {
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
            try #require(!first.isDeleted, "a member of the second survivor was deleted")
            #expect(first.core.term == term && fleet.waitForLeader())
        }
        #expect(fleet[1].events.count { $0 == .endRefused(first.creation.id, toldBy: fleet[3].name) } == 1)
    }

    /// Without that member the second survivor can elect no leader.
    @Test func `the end of the first survivor's cluster deletes nothing while a member of the second one is down`()
        throws
    {
        try addThird()
        fleet.kill(fleet[3])
        try endFirst()
        let second = try #require(fleet.server("c", on: 1))
        fleet.run(milliseconds: 65_000)
        try #require(!second.isDeleted, "a member of the second survivor was deleted")
        try fleet.restart(fleet[3])
        #expect(fleet.waitForLeader())
        #expect(try fleet.add(1, at: try #require(fleet.leader(of: "c"))) == 8)
    }

    /// The second survivor is down, so the stopped member can reach none of those that it knows.
    @Test func `the end of the first survivor's cluster deletes no stopped member of the second one`() throws {
        try addThird()
        #expect(fleet[3].kernel.stopServer(of: name) == nil)
        fleet.run(milliseconds: 1_000)
        fleet.kill(fleet[1])
        try endFirst()
        fleet.run(milliseconds: 5_000)
        #expect(fleet[3].kernel.startServer(of: name) == nil, "a member of the second survivor was deleted")
        try fleet.restart(fleet[1])
        // It is told of that end too.
        fleet.run(milliseconds: 3_000)
        #expect(fleet.waitForLeader())
        #expect(try fleet.add(1, at: try #require(fleet.leader(of: "c"))) == 8)
    }

    /// Gives the second survivor another voter. The first one's log is the longer one.
    private func addThird() throws {
        for _ in 1...20 { _ = try fleet.add(1, at: 2) }
        try fleet.restart(fleet[3])
        #expect(fleet.run { fleet.server("c", on: 3) == nil })
        try add(on: 3)
        fleet.run(milliseconds: 1_000)
    }

    /// Deletes the first survivor's cluster as a whole.
    private func endFirst() throws {
        let end = try fleet[2].kernel.deleteCluster(named: name).get()
        #expect(fleet.run { fleet.server("c", on: 2) == nil })
        for number in [1, 3] {
            guard let member = fleet.server("c", on: number) else { continue }
            try #require(member.core.commitIndex < end, "not as planned")
        }
    }

    /// The second survivor is to have a member on the first one's node too early. So its members send that node what they
    /// know. The first survivor, whose log is longer, does not know them.
    @Test func `the first survivor does not tell members of the second one that they were removed`() throws {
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

    /// The same while the only member that the first survivor knows is down, so that the other one has no leader.
    @Test func `the first survivor does not tell members without a leader that they were removed`() throws {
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

    /// Nodes of the first release do not understand that their members were left behind, but that they were removed.
    @Test func `a member that was left behind and follows another one is told that it was removed`() throws {
        let survivor = try #require(fleet.server("c", on: 1))
        let member = try #require(fleet.server("c", on: 2))
        let leader = try #require(survivor.leftBehind.first { $0.uid != member.uid })
        let peer = try #require(fleet[1].kernel.peersByID[fleet[2].id])
        let belief = PeerMessage.Leaderships.Cluster(
            cluster: survivor.creation.clusterID, server: member.uid, term: Term(2), leader: leader.uid)
        fleet[1].sentToPeers.removeAll()
        fleet[1].kernel.receive(
            PeerMessage.Leaderships(wantsAnswer: false, isLast: false, clusters: [belief]), from: peer)
        fleet.settle()
        #expect(fleet[1].sentToPeers.contains(.removed))
    }

    /// The new member on its node is the third one that goes on alone. It leaves the second one behind, which the first
    /// one did, too.
    @Test func `the second survivor believes a third one`() throws {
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
        // It has not campaigned yet, so it hears that on connecting.
        #expect(fleet.run(atMost: 450) { fleet.server("c", on: 1) == nil })
        try fleet.restart(fleet[3])
        fleet.run(milliseconds: 5_000)
        #expect(fleet.server("c", on: 3) == nil && fleet.leader(of: "c") == 2)
        #expect(try fleet.add(1, at: 2) == 9)
    }
}
