import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests moving a member to another node. The configuration records the move, so any leader can finish it.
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

    /// Begins a move to node 4, whose disk is stalled so that the new member cannot catch up.
    private func beginStalledMove(_ old: Int) throws {
        fleet[4].hasPromptDisk = false
        #expect(try move(old, to: 4)?.changed != nil)
        fleet.run(milliseconds: 500)
    }

    private func releaseDisk() {
        fleet[4].hasPromptDisk = true
        fleet.sync(fleet[4])
    }

    /// Waits until the cluster has members on exactly the given nodes, and checks that its configured size stays three
    /// throughout.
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

    @Test func `a move removes the old member only after the new member has become a voter`() throws {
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

    @Test func `a leader that is moved transfers leadership before it is removed`() throws {
        #expect(try move(1, to: 4)?.changed != nil)
        try expectEnd(on: [2, 3, 4])
        #expect(try fleet[4].events.contains(.memberMoved(ServerID("c@n1"), to: fleet[4].name)))
    }

    @Test(arguments: [3, 4])
    func `a move continues after all nodes have restarted`(voters: Int) throws {
        #expect(try move(3, to: 4)?.changed != nil)
        let leader = try server(1)
        #expect(fleet.run { leader.core.configuration.voters.count == voters && leader.core.configuration.move != nil })
        for number in 1...4 { try fleet.restart(number) }
        try expectEnd(on: [1, 2, 4])
    }

    @Test func `a new leader finishes a move that the crashed leader began`() throws {
        try beginStalledMove(1)
        fleet.kill(fleet[1])
        releaseDisk()
        try expectEnd(on: [2, 3, 4])
    }

    @Test func `the only member of a cluster can be moved to another node`() throws {
        for number in 2...3 { #expect(try fleet.changeMembers(.remove(server(number).creation.id))?.changed != nil) }
        #expect(try move(1, to: 4)?.changed != nil)
        #expect(fleet.run { fleet.isWhole(on: [4]) })
        #expect(try fleet.add(1, at: 4) == 8)
    }

    @Test func `a non-voter that is moved remains a non-voter`() throws {
        #expect(try fleet.changeMembers(.add(on: fleet[3].name, .nonVoter))?.changed != nil)
        #expect(try move(3, to: 4)?.changed != nil)
        let leader = try server(1)
        #expect(fleet.run { leader.core.committedConfiguration.move == nil })
        #expect(leader.core.configuration.members.map(\.role) == [.voter, .voter, .nonVoter])
        #expect(leader.core.configuration.members.last?.nodeID == fleet[4].id)
    }

    @Test func `a second move and a repeated move are rejected while a move is unfinished`() throws {
        try beginStalledMove(3)
        let before = try server(1).core.configurationIndex
        #expect(try move(3, to: 4)?.failure?.code == .alreadyMember)
        #expect(try move(2, to: 5)?.failure?.code == .clusterChangeNotPermitted)
        #expect(try server(1).core.configurationIndex == before)
    }

    @Test func `a move to a node that is down is rejected`() throws {
        fleet.kill(fleet[4])
        #expect(try move(3, to: 4)?.failure?.code == .unreachable)
    }

    @Test func `the new member of a move is not promoted while it is halted`() throws {
        try beginStalledMove(3)
        let new = try server(4)
        fleet[4].kernel.engine.halt(
            new, MachineFailure(index: new.applied.next, message: "it has failed"), isLocal: true)
        releaseDisk()
        fleet.run(milliseconds: 5_000)
        let leader = try server(1)
        #expect(new.core.durableIndex == leader.core.lastIndex)
        #expect(leader.core.configuration.voters.map(\.nodeID) == (1...3).map { fleet[$0].id })
    }

    @Test func `the old member of a move is not removed while the new voter is down`() throws {
        #expect(try move(3, to: 4)?.changed != nil)
        let leader = try server(1)
        #expect(fleet.run { leader.core.configuration.voters.count == 4 })
        fleet.kill(fleet[4])
        fleet.run(milliseconds: 5_000)
        #expect(leader.core.configuration.voters.count == 4)
        try fleet.restart(fleet[4])
        try expectEnd(on: [1, 2, 4])
    }

    @Test func `moving a member to its current node cancels its unfinished move`() throws {
        try beginStalledMove(3)
        #expect(try move(3, to: 3)?.changed != nil)
        try expectEnd(on: [1, 2, 3])
    }

    @Test func `a move is cancelled when the new member's node is being decommissioned`() throws {
        try beginStalledMove(3)
        fleet.mark(4, .leaving, at: 2)
        try expectEnd(on: [1, 2, 3])
        releaseDisk()
        #expect(fleet.run { fleet.hosts == [1, 2, 3] }, "the node must be able to become empty")
    }

    @Test func `a corrupted member that is being moved keeps its vote while its successor catches up`() throws {
        try beginStalledMove(3)
        let corrupted = try fleet.corruptSnapshot(on: 3)
        fleet.run(milliseconds: 2_000)
        #expect(try server(1).core.configuration.isVoter(corrupted.uid))
        releaseDisk()
        try expectEnd(on: [1, 2, 4])
    }

    @Test(arguments: [(3, true), (4, true), (4, false)])
    func `a move ends early by removing whichever member is lost or corrupted`(broken: Int, isLost: Bool) throws {
        if broken == 3 { try beginStalledMove(3) } else { #expect(try move(3, to: 4)?.changed != nil) }
        if isLost {
            let uid = try server(broken).uid
            fleet.kill(fleet[broken])
            try fleet.restart(fleet[broken], corrupted: [uid])
        } else {
            try fleet.corruptSnapshot(on: broken)
        }
        #expect(fleet.run { fleet[1].events.contains { if case .moveEndedEarly = $0 { true } else { false } } })
        releaseDisk()
        try expectEnd(on: [1, 2, 7 - broken])
    }

    @Test func `a node being decommissioned becomes empty after its lost member is moved and deleted`() throws {
        fleet.mark(3, .leaving, at: 1)
        let uid = try server(3).uid
        fleet.kill(fleet[3])
        try fleet.restart(fleet[3], corrupted: [uid])
        fleet.run(milliseconds: 1_000)
        #expect(try fleet.changeMembers(.move(uid, to: fleet[4].name))?.changed != nil)
        try expectEnd(on: [1, 2, 4])
        let name = try ClusterName("c")
        #expect(fleet.ask(.fleet(.controlServer(name, uid, .delete, timeoutMilliseconds: 1_000)), at: 3) == .done)
        #expect(fleet.mark(3, .empty, at: 3)?.roster != nil)
    }
}
