import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests the member list that a leader reports, and the state that each member reports about itself.
@Suite struct MemberListTests {
    private let fleet: KernelFleet
    private let leader: Int
    private let server: HostedServer

    init() throws {
        fleet = try KernelFleet(5)
        try fleet.start("c", on: [1, 2, 3])
        leader = try #require(fleet.leader(of: "c"))
        server = try #require(fleet.server("c", on: leader))
    }

    private func add(_ number: Int, _ role: MemberRole) throws {
        _ = try fleet[leader].kernel.addMember(to: server.creation.clusterName, on: fleet[number].name, role: role)
            .get()
    }

    private func state(_ number: Int) -> String? { fleet[number].kernel.overview().servers.first?.state }

    private func list() throws -> MemberList {
        let client = fleet.client(of: fleet[leader])
        guard case .memberList(let list)? = client.response(client.ask(.members(server.uid))) else {
            throw FlotillaError(.internalError, "no list of members")
        }
        return list
    }

    @Test func `the member list shows each member's role and progress, and the initial members`()
        throws
    {
        try add(4, .nonVoter)
        #expect(fleet.run { state(4) == "nonVoter" && server.core.committedConfiguration.members.count == 4 })
        // Stall the followers' disks, so that the addition stays uncommitted and the new member cannot be promoted yet.
        let followers = (1...3).filter { $0 != leader }
        for number in followers { fleet[number].hasPromptDisk = false }
        try add(5, .promotable(target: .zero))
        #expect(fleet.run { state(5) == "promotable" })
        let (list, last) = (try list(), server.core.lastIndex)
        #expect(list.initial.map(\.description) == ["c@n1", "c@n2", "c@n3"])
        #expect(list.configuration.members.map(\.isVoter) == [true, true, true, false, false])
        #expect(list.next == [LogIndex](repeating: last.next, count: 5), "everything is on its way")
        for number in 1...5 { #expect(followers.contains(number) == (list.matched[number - 1] < last)) }
        for number in followers {
            fleet[number].hasPromptDisk = true
            fleet.sync(fleet[number])
        }
        #expect(fleet.run { state(5) == "follower" })
        let fourth = ServerID(cluster: server.creation.clusterName, node: fleet[4].name)
        _ = try fleet[leader].kernel.removeMember(fourth, from: server.creation.clusterName).get()
        #expect(fleet.run { state(4) == "removed" })
        #expect(try self.list().initial.count == 3)
    }
}
