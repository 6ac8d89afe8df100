import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests adding members to and removing members from a running cluster.
@Suite struct MembershipTests {
    private let cluster: ClusterName

    init() throws { cluster = try ClusterName("c") }

    /// Returns a fleet of `count` nodes with a cluster on its first `members` nodes, and the number of the leader's
    /// node.
    private func fleet(_ count: Int, members: Int) throws -> (KernelFleet, leader: Int) {
        let fleet = try KernelFleet(count)
        try fleet.start("c", on: Array(1...members))
        // Let the fleet create its catalogue.
        fleet.run(milliseconds: 5_000)
        return (fleet, try #require(fleet.leader(of: "c")))
    }

    @discardableResult
    private func add(
        _ number: Int, _ role: MemberRole = .promotable(target: 0), in fleet: KernelFleet
    ) throws -> ServerUID {
        let leader = try #require(fleet.leader(of: "c"))
        let result = fleet[leader].kernel.addMember(to: cluster, on: fleet[number].name, role: role)
        return try result.get().server
    }

    private func remove(_ number: Int, in fleet: KernelFleet) throws {
        let leader = try #require(fleet.leader(of: "c"))
        let id = ServerID(cluster: cluster, node: fleet[number].name)
        _ = try fleet[leader].kernel.removeMember(id, from: cluster).get()
    }

    /// Returns whether the member on the node `number` is a committed voter and has applied all of the leader's
    /// entries.
    private func isVoter(_ number: Int, in fleet: KernelFleet) -> Bool {
        guard let leader = fleet.leader(of: "c").flatMap({ fleet.server("c", on: $0) }),
            let server = fleet.server("c", on: number)
        else { return false }
        return server.core.committedConfiguration.isVoter(server.uid) && server.applied == leader.core.lastIndex
    }

    private func count(_ amount: Int64, in fleet: KernelFleet) throws -> Int64? {
        let leader = try #require(fleet.leader(of: "c"))
        let client = fleet.client(of: fleet[leader])
        return client.number(client.add(amount, to: try #require(fleet.server("c", on: leader)).uid)[0])
    }

    private func isQuiet(_ fleet: KernelFleet) -> Bool {
        for node in fleet.nodes {
            node.sentToPeers = []
            node.healingFramesSent = 0
        }
        fleet.run(milliseconds: 5_000)
        let types = Set(fleet.nodes.flatMap(\.sentToPeers).map(\.rawValue))
        return types.isSubset(of: [FrameType.ping.rawValue, FrameType.pong.rawValue])
            && fleet.nodes.allSatisfy { $0.healingFramesSent == 0 }
    }

    @Test func `a fourth member catches up and becomes a voter, and the idle cluster sends only pings`() throws {
        let (fleet, _) = try fleet(4, members: 3)
        #expect(try count(5, in: fleet) == 5)
        let uid = try add(4, in: fleet)
        #expect(fleet.run(atMost: 100) { isVoter(4, in: fleet) }, "it takes no timer")
        #expect(fleet.server("c", on: 4)?.uid == uid)
        #expect(try count(1, in: fleet) == 6)
        #expect(fleet.run { isVoter(4, in: fleet) })
        let state = try #require(fleet[4].kernel.membership(of: cluster))
        #expect(state.isCommitted && state.configuration.voters.count == 4 && !state.isRemoved)
        #expect(isQuiet(fleet))
    }

    @Test func `a cluster can move to other nodes one member at a time, and outlives its original nodes`() throws {
        let (fleet, _) = try fleet(6, members: 3)
        for (old, new) in [(1, 4), (2, 5), (3, 6)] {
            _ = try count(1, in: fleet)
            try add(new, in: fleet)
            #expect(fleet.run { isVoter(new, in: fleet) })
            try remove(old, in: fleet)
            #expect(fleet.run { fleet.server("c", on: old)?.core.isRemoved == true })
            #expect(fleet.run { fleet.leader(of: "c") != nil && fleet.leader(of: "c") != old })
            fleet.kill(fleet[old])
        }
        let members = try #require(fleet[4].kernel.membership(of: cluster)).configuration.members
        #expect(members.map(\.id.node.description) == ["n4", "n5", "n6"])
        #expect(try count(0, in: fleet) == 3)
        for node in fleet.nodes[..<3] { try fleet.restart(node) }
        fleet.run(milliseconds: 5_000)
        #expect(fleet.leader(of: "c").map { $0 > 3 } ?? false)
        #expect((1...3).allSatisfy { fleet.server("c", on: $0)?.core.isRemoved == true }, "they are told again")
        #expect(isQuiet(fleet))
    }

    @Test func `a leader that removes itself answers accepted commands and transfers leadership promptly`() throws {
        let (fleet, leader) = try fleet(3, members: 3)
        let server = try #require(fleet.server("c", on: leader))
        let client = fleet.client(of: fleet[leader])
        for node in fleet.nodes { node.hasPromptDisk = false }
        let before = client.add(3, to: server.uid)[0]
        try remove(leader, in: fleet)
        fleet.settle()
        let after = client.add(4, to: server.uid)[0]
        #expect(client.rejections[after]?.code == .transferring)
        for node in fleet.nodes {
            node.hasPromptDisk = true
            fleet.sync(node)
        }
        fleet.settle()
        #expect(client.number(before) == 3)
        #expect(server.core.isRemoved)
        #expect(fleet.leader(of: "c").map { $0 != leader } ?? false, "without any time passing")
        #expect(try count(1, in: fleet) == 4)
        // Let the catalogue record the change.
        fleet.run(milliseconds: 5_000)
        #expect(isQuiet(fleet))
    }

    @Test func `the remaining members elect a leader if a removed leader crashes before the transfer`() throws {
        let (fleet, leader) = try fleet(3, members: 3)
        for node in fleet.nodes { node.hasPromptDisk = false }
        try remove(leader, in: fleet)
        fleet.settle()
        fleet.kill(fleet[leader])
        for node in fleet.nodes where node.isRunning {
            node.hasPromptDisk = true
            fleet.sync(node)
        }
        #expect(fleet.run(atMost: 3_000) { fleet.leader(of: "c") != nil })
    }

    @Test func `invalid membership changes are rejected with specific error codes`() throws {
        let (fleet, leader) = try fleet(4, members: 3)
        let kernel = fleet[leader].kernel
        func code(_ number: Int, _ name: String, _ role: MemberRole = .voter) throws -> FlotillaError.Code? {
            let result = fleet[number].kernel.addMember(to: cluster, on: try NodeName(name), role: role)
            if case .failure(let error) = result { return error.code }
            return nil
        }
        #expect(try code(leader % 3 + 1, "n4") == .notLeader)
        #expect(try code(4, "n4") == .unknownCluster)
        #expect(try code(leader, "n9") == .unreachable)
        #expect(try code(leader, "n\(leader)") == .alreadyMember)
        let stranger = try ServerID("c@n4")
        if case .failure(let error) = kernel.removeMember(stranger, from: cluster) {
            #expect(error.code == .unknownMember)
        } else {
            Issue.record("removed a stranger")
        }
        fleet[leader % 3 + 1].hasPromptDisk = false
        fleet[(leader + 1) % 3 + 1].hasPromptDisk = false
        #expect(try code(leader, "n4", .nonVoter) == nil)
        #expect(try code(leader, "n4") == .clusterChangeNotPermitted)
        #expect(kernel.membership(of: cluster)?.isCommitted == false)
    }

    @Test func `a member added while its node is partitioned is started when the node reconnects`() throws {
        let (fleet, leader) = try fleet(4, members: 3)
        for other in 1...3 { fleet.cut(fleet[other], fleet[4]) }
        try add(4, in: fleet)
        fleet.run(milliseconds: 500)
        fleet.heal()
        #expect(fleet.run { isVoter(4, in: fleet) })
        #expect(fleet.leader(of: "c") == leader)
    }

    @Test func `the next leader starts a new member whose start request was lost`() throws {
        let (fleet, leader) = try fleet(4, members: 3)
        fleet.cut(fleet[leader], fleet[4])
        try add(4, in: fleet)
        fleet.settle()
        fleet.kill(fleet[leader])
        #expect(fleet.run { isVoter(4, in: fleet) })
        #expect(fleet.leader(of: "c").map { $0 != leader } ?? false)
    }

    /// If only a leader could ask for the member to be started, the cluster would never elect a leader again.
    @Test func `a member whose vote is needed for an election is started even without a leader`() throws {
        let (fleet, _) = try fleet(2, members: 1)
        // Add the new member directly as a voter, as leaders of the first release do. Its node crashes before it learns
        // of the change.
        let server = try #require(fleet.server("c", on: 1))
        let new = Member(
            id: ServerID(cluster: cluster, node: fleet[2].name), uid: ServerUID(high: 8, low: 2), nodeID: fleet[2].id,
            address: fleet[2].address)
        _ = try fleet[1].kernel.change(.add(new), by: server)
        fleet.kill(fleet[2])
        #expect(fleet.run { fleet.leader(of: "c") == nil })
        try fleet.restart(fleet[2])
        #expect(fleet.run { isVoter(2, in: fleet) })
    }

    @Test func `a new voter that dies before it has the log does not block the cluster`() throws {
        let (fleet, _) = try fleet(2, members: 1)
        try add(2, .voter, in: fleet)
        fleet.kill(fleet[2])
        fleet.run(milliseconds: 2_000)
        #expect(try count(1, in: fleet) == 1)
        try fleet.restart(fleet[2])
        #expect(fleet.run { isVoter(2, in: fleet) })
    }

    @Test func `no voter is added on a node that is not connected`() throws {
        let (fleet, leader) = try fleet(2, members: 1)
        fleet.cut(fleet[1], fleet[2])
        let result = fleet[leader].kernel.addMember(to: cluster, on: fleet[2].name, role: .voter)
        guard case .failure(let error) = result else {
            Issue.record("it was added")
            return
        }
        #expect(error.code == .unreachable)
        #expect(throws: Never.self) { try add(2, .nonVoter, in: fleet) }
    }

    /// If each node kept excluding the cluster from its digest because the other node did, a member would be considered
    /// down forever.
    @Test func `two nodes that both exclude a cluster from their ping digests later include it again`() throws {
        let (fleet, leader) = try fleet(3, members: 2)
        try add(3, .nonVoter, in: fleet)
        fleet.run(milliseconds: 200)
        let (left, right) = (fleet[leader], fleet[3])
        // Simulate that each node has just received a leadership list from the other node that lacks the cluster.
        for (node, other) in [(left, right), (right, left)] {
            let server = try #require(node.kernel.servers[cluster])
            let peer = try #require(node.kernel.peersByID[other.id])
            node.kernel.engine.markUnlisted(server, on: peer)
        }
        fleet.run(milliseconds: 3_000)
        #expect(isQuiet(fleet))
        // The nodes share the cluster and the catalogue.
        #expect(left.kernel.peersByID[right.id]?.sharedServers.count == 2)
        #expect(right.kernel.peersByID[left.id]?.sharedServers.count == 2)
    }

    @Test func `a member that joined has the same role after a restart`() throws {
        let (fleet, _) = try fleet(4, members: 3)
        let uid = try add(4, in: fleet)
        #expect(fleet.run { isVoter(4, in: fleet) })
        fleet.kill(fleet[4])
        #expect(try count(7, in: fleet) == 7)
        try fleet.restart(fleet[4])
        #expect(fleet.run { isVoter(4, in: fleet) })
        #expect(fleet.server("c", on: 4)?.uid == uid)
        let leader = try #require(fleet.leader(of: "c"))
        fleet.kill(fleet[leader])
        #expect(fleet.run { fleet.leader(of: "c") != nil })
        #expect(try count(1, in: fleet) == 8)
    }

    @Test func `a wiped node gets a new member only after its old member has been removed`() throws {
        let (fleet, leader) = try fleet(3, members: 3)
        let lost = leader % 3 + 1
        let old = try #require(fleet.server("c", on: lost)).uid
        fleet.kill(fleet[lost])
        try fleet.wipe(fleet[lost], as: NodeID(high: 7, low: 99))
        fleet.run(milliseconds: 2_000)
        #expect(fleet.server("c", on: lost) == nil, "it must not come back as if it had never voted")
        #expect(throws: FlotillaError.self) { try add(lost, in: fleet) }
        try remove(lost, in: fleet)
        fleet.run(milliseconds: 100)
        let new = try add(lost, in: fleet)
        #expect(new != old)
        #expect(fleet.run { isVoter(lost, in: fleet) })
        #expect(fleet.server("c", on: lost)?.uid == new)
    }

    @Test func `a node whose member was removed can host a new member`() throws {
        let (fleet, leader) = try fleet(3, members: 3)
        let other = leader % 3 + 1
        let old = try #require(fleet.server("c", on: other)).uid
        try remove(other, in: fleet)
        fleet.settle()
        #expect(fleet.server("c", on: other)?.core.isRemoved == false, "it does not know of its removal")
        let new = try add(other, in: fleet)
        #expect(
            fleet.run(atMost: 100) { isVoter(other, in: fleet) },
            "the leader tells it after its refusal, and asks again")
        #expect(fleet.server("c", on: other)?.uid == new && fleet[other].kernel.servers[old] == nil)
        fleet.kill(fleet[other])
        try fleet.restart(fleet[other])
        #expect(fleet.run { isVoter(other, in: fleet) })
        #expect(fleet[other].kernel.servers[old] == nil)
        #expect(try count(2, in: fleet) == 2)
    }

    @Test(arguments: [MemberRole.voter, .nonVoter])
    func `a removed member learns of its removal, and its traffic then stops`(role: MemberRole) throws {
        let (fleet, _) = try fleet(4, members: 3)
        try add(4, role, in: fleet)
        fleet.run(milliseconds: 500)
        try remove(4, in: fleet)
        #expect(fleet.run(atMost: 1_500) { fleet.server("c", on: 4)?.core.isRemoved == true })
        #expect(isQuiet(fleet))
        #expect(fleet.server("c", on: 4)?.members.isEmpty == true)
    }

    /// The removed member's log is longer than the committed log, so only a leader could notify the member, and the
    /// cluster has no leader.
    @Test func `a removed member that cannot be notified of its removal causes little traffic`() throws {
        let (fleet, out) = try fleet(3, members: 3)
        let client = fleet.client(of: fleet[out])
        for other in 1...3 where other != out { fleet.cut(fleet[out], fleet[other]) }
        for _ in 0..<20 { _ = client.add(1, to: try #require(fleet.server("c", on: out)).uid) }
        #expect(fleet.run { fleet.leader(of: "c").map { $0 != out } ?? false })
        fleet.run(milliseconds: 100)
        try remove(out, in: fleet)
        fleet.settle()
        let next = try #require(fleet.leader(of: "c"))
        let left = try #require((1...3).first { $0 != out && $0 != next })
        #expect(fleet.server("c", on: next)?.core.membershipRefusal == nil, "the removal is committed")
        fleet.kill(fleet[left])
        fleet.run(milliseconds: 1_000)
        fleet.heal()
        fleet.run(milliseconds: 1_000)
        #expect(fleet.leader(of: "c") == nil && fleet.server("c", on: out)?.core.isRemoved == false)
        for node in fleet.nodes { node.sentToPeers = [] }
        fleet.run(milliseconds: 10_000)
        let lists = fleet.nodes.flatMap(\.sentToPeers).filter { $0 == .leaderships }.count
        #expect((1...60).contains(lists), "\(lists) lists in ten seconds")
    }

    @Test func `a new member whose addition was overwritten is replaced when the node is added again`() throws {
        let (fleet, leader) = try fleet(4, members: 3)
        let others = (1...3).filter { $0 != leader }
        for other in others { fleet.cut(fleet[leader], fleet[other]) }
        let lost = try add(4, .voter, in: fleet)
        fleet.settle()
        #expect(fleet.server("c", on: 4)?.uid == lost)
        #expect(fleet.run { others.contains { fleet.server("c", on: $0)?.core.role == .leader } })
        let next = try #require(others.first { fleet.server("c", on: $0)?.core.role == .leader })
        fleet.heal()
        fleet.run(milliseconds: 1_000)
        #expect(fleet.leader(of: "c") == next)
        let second = try add(4, in: fleet)
        #expect(second != lost)
        #expect(fleet.run { isVoter(4, in: fleet) })
        #expect(fleet.server("c", on: 4)?.uid == second)
        #expect(isQuiet(fleet))
    }
}
