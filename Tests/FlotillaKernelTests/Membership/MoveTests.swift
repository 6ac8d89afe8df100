import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaKernel

/// A member is moved to another node. The configuration records that, so any leader finishes it.
@Suite struct MoveTests {
    private let fleet: KernelFleet

    init() throws {
        fleet = try KernelFleet(5)
        try fleet.start("c", on: [1, 2, 3])
        #expect(try fleet.add(7, at: 1) == 7)
    }

    private func server(_ number: Int) throws -> HostedServer { try #require(fleet.server("c", on: number)) }

    private func move(_ old: Int, to new: Int) throws -> ClientResponse? {
        try fleet.changeMembers(.move(try server(old).uid, to: fleet[new].name))
    }

    /// Begins a move whose new member can't catch up, since its disk hangs.
    private func beginStalledMove(_ old: Int) throws {
        fleet[4].hasPromptDisk = false
        #expect(try move(old, to: 4)?.changed != nil)
        fleet.run(milliseconds: 500)
    }

    private func releaseDisk() {
        fleet[4].hasPromptDisk = true
        fleet.sync(fleet[4])
    }

    /// Waits until the cluster is on these nodes. Its size must be three all the time.
    private func expectEnd(on numbers: [Int], sourceLocation: SourceLocation = #_sourceLocation) throws {
        var sizes: Set<Int> = []
        let isOver = fleet.run(atMost: 20_000) {
            sizes.formUnion(fleet.hosts.compactMap { fleet.server("c", on: $0)?.core.configuration.size })
            return fleet.isWhole(on: numbers)
        }
        #expect(isOver && sizes == [3], sourceLocation: sourceLocation)
        let (leader, number) = try fleet.servingLeader()
        #expect(
            try leader.core.configuration.move == nil && fleet.add(1, at: number) == 8, sourceLocation: sourceLocation)
    }

    @Test func `the old member goes only after the new one votes`() throws {
        try beginStalledMove(3)
        let list = fleet.ask(.members(try server(1).uid), at: 1)
        guard case .memberList(let members)? = list else { throw FlotillaError(.internalError, "no list") }
        #expect(try members.configuration.move == .init(old: server(3).uid, new: server(4).uid))
        releaseDisk()
        let leader = try server(1)
        #expect(fleet.run { leader.core.configuration.voters.count == 4 })
        try expectEnd(on: [1, 2, 4])
        #expect(try fleet[1].events.contains(.memberMoved(ServerID("c@n3"), to: fleet[4].name)))
    }

    @Test func `a leader that is moved hands over before it is removed`() throws {
        #expect(try move(1, to: 4)?.changed != nil)
        try expectEnd(on: [2, 3, 4])
        #expect(try fleet[4].events.contains(.memberMoved(ServerID("c@n1"), to: fleet[4].name)))
    }

    @Test(arguments: [3, 4])
    func `a move goes on after all nodes have restarted`(voters: Int) throws {
        #expect(try move(3, to: 4)?.changed != nil)
        let leader = try server(1)
        #expect(fleet.run { leader.core.configuration.voters.count == voters && leader.core.configuration.move != nil })
        for number in 1...4 { try fleet.restart(number) }
        try expectEnd(on: [1, 2, 4])
    }

    @Test func `another leader finishes a move`() throws {
        try beginStalledMove(1)
        fleet.kill(fleet[1])
        releaseDisk()
        try expectEnd(on: [2, 3, 4])
    }

    @Test func `the only member of a cluster is moved`() throws {
        for number in 2...3 { #expect(try fleet.changeMembers(.remove(server(number).creation.id))?.changed != nil) }
        #expect(try move(1, to: 4)?.changed != nil)
        #expect(fleet.run { fleet.isWhole(on: [4]) })
        #expect(try fleet.add(1, at: 4) == 8)
    }

    @Test func `a member without a vote is moved as one`() throws {
        #expect(try fleet.changeMembers(.add(on: fleet[3].name, .nonVoter))?.changed != nil)
        #expect(try move(3, to: 4)?.changed != nil)
        let leader = try server(1)
        #expect(fleet.run { leader.core.committedConfiguration.move == nil })
        #expect(leader.core.configuration.members.map(\.role) == [.voter, .voter, .nonVoter])
        #expect(leader.core.configuration.members.last?.nodeID == fleet[4].id)
    }

    @Test func `a cluster has one move at a time, and a repeat changes nothing`() throws {
        try beginStalledMove(3)
        let before = try server(1).core.configurationIndex
        #expect(try move(3, to: 4)?.failure?.code == .alreadyMember)
        #expect(try move(2, to: 5)?.failure?.code == .clusterChangeNotPermitted)
        #expect(try server(1).core.configurationIndex == before)
    }

    @Test func `no move begins to a node that is down`() throws {
        fleet.kill(fleet[4])
        #expect(try move(3, to: 4)?.failure?.code == .unreachable)
    }

    @Test func `a new member that applies nothing gets no vote`() throws {
        try beginStalledMove(3)
        let new = try server(4)
        fleet[4].kernel.halt(new, MachineFailure(index: new.applied.next, message: "it has failed"), isLocal: true)
        releaseDisk()
        fleet.run(milliseconds: 5_000)
        let leader = try server(1)
        #expect(new.core.durableIndex == leader.core.lastIndex)
        #expect(leader.core.configuration.voters.map(\.nodeID) == (1...3).map { fleet[$0].id })
    }

    @Test func `the old member stays while the new voter is down`() throws {
        #expect(try move(3, to: 4)?.changed != nil)
        let leader = try server(1)
        #expect(fleet.run { leader.core.configuration.voters.count == 4 })
        fleet.kill(fleet[4])
        fleet.run(milliseconds: 5_000)
        #expect(leader.core.configuration.voters.count == 4)
        try fleet.restart(fleet[4])
        try expectEnd(on: [1, 2, 4])
    }

    @Test func `a move to the member's own node cancels the open one`() throws {
        try beginStalledMove(3)
        #expect(try move(3, to: 3)?.changed != nil)
        try expectEnd(on: [1, 2, 3])
    }

    @Test func `a move is cancelled when the new member's node is leaving`() throws {
        try beginStalledMove(3)
        fleet.mark(4, .leaving, at: 2)
        try expectEnd(on: [1, 2, 3])
        releaseDisk()
        #expect(fleet.run { fleet.hosts == [1, 2, 3] }, "the node must be able to become empty")
    }

    @Test func `a damaged old member keeps its vote while the new one catches up`() throws {
        try beginStalledMove(3)
        let damaged = try fleet.damageSnapshot(on: 3)
        fleet.run(milliseconds: 2_000)
        #expect(try server(1).core.configuration.isVoter(damaged.uid))
        releaseDisk()
        try expectEnd(on: [1, 2, 4])
    }

    @Test(arguments: [(3, true), (4, true), (4, false)])
    func `a lost or damaged member of a move is removed, and none is added`(broken: Int, isLost: Bool) throws {
        if broken == 3 { try beginStalledMove(3) } else { #expect(try move(3, to: 4)?.changed != nil) }
        if isLost {
            let uid = try server(broken).uid
            fleet.kill(fleet[broken])
            try fleet.restart(fleet[broken], damaged: [uid])
        } else {
            try fleet.damageSnapshot(on: broken)
        }
        #expect(fleet.run { fleet[1].events.contains { if case .moveEndedEarly = $0 { true } else { false } } })
        releaseDisk()
        try expectEnd(on: [1, 2, 7 - broken])
    }

    @Test func `a leaving node becomes empty when its lost member is moved away`() throws {
        fleet.mark(3, .leaving, at: 1)
        let uid = try server(3).uid
        fleet.kill(fleet[3])
        try fleet.restart(fleet[3], damaged: [uid])
        fleet.run(milliseconds: 1_000)
        #expect(try fleet.changeMembers(.move(uid, to: fleet[4].name))?.changed != nil)
        try expectEnd(on: [1, 2, 4])
        let name = try ClusterName("c")
        #expect(fleet.ask(.fleet(.controlServer(name, uid, .delete, timeoutMilliseconds: 1_000)), at: 3) == .done)
        #expect(fleet.mark(3, .empty, at: 3)?.roster != nil)
    }
}
