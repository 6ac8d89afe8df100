import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests nodes that restart with an empty data directory, because their disk has failed or is not mounted.
@Suite struct EmptyNodeTests {
    private let fleet: KernelFleet

    init() throws {
        var configuration = KernelConfiguration()
        configuration.rebuildAfter = .seconds(20)
        fleet = try KernelFleet(5, configuration: configuration)
        fleet.run(milliseconds: 50)
        try fleet.start("c", on: [1, 2, 3, 4, 5])
        _ = try fleet.add(5, at: try #require(fleet.leader(of: "c")))
    }

    /// Starts a node with an empty data directory.
    private func empty(_ number: Int) throws {
        fleet.kill(fleet[number])
        fleet.run(milliseconds: 1_000)
        try fleet.wipe(fleet[number], as: NodeID(high: 9, low: UInt64(number)))
    }

    private func hasVote(_ number: Int) throws -> Bool {
        let leader = try #require(fleet.leader(of: "c").flatMap { fleet.server("c", on: $0) })
        return leader.core.committedConfiguration.voters.contains { $0.nodeID == fleet[number].id }
    }

    private func missingMembers(_ number: Int, on node: Int) -> UInt64? {
        fleet[node].kernel.overview().peers.first { $0.name == fleet[number].name && $0.isUp }?.values.first {
            $0.name == "missing_members"
        }?.value
    }

    private func say(that number: Int, isGoneTo node: Int) -> ClientResponse? {
        let client = fleet.client(of: fleet[node])
        let correlation = client.ask(.rebuildNode(fleet[number].name))
        _ = fleet.run(atMost: 1_000) { client.response(correlation) != nil }
        return client.response(correlation)
    }

    @Test func `the members of an empty node are replaced after the waiting time`() throws {
        try empty(5)
        fleet.run(milliseconds: 15_000)
        #expect(fleet.server("c", on: 5) == nil, "the disk may not be mounted yet")
        #expect(missingMembers(5, on: 1) == 1)
        #expect(
            fleet[1].events.contains(.nodesAreEmpty([fleet[5].name], members: 1, patience: .seconds(20))))
        #expect(fleet.run(atMost: 20_000) { (try? hasVote(5)) == true })
        let server = try #require(fleet.server("c", on: 5))
        #expect(fleet.run { server.applied == server.core.lastIndex })
        #expect(fleet.run { missingMembers(5, on: 1) == 0 })
        #expect(fleet.run { fleet[1].events.contains(.nodesAreEmpty([], members: 0, patience: .seconds(20))) })
        let leader = try #require(fleet.leader(of: "c").flatMap { fleet.server("c", on: $0) })
        #expect(leader.core.configuration.members.count == 5)
    }

    @Test func `while two nodes are empty, members are replaced only after an operator's rebuild request`() throws {
        for number in [4, 5] { try empty(number) }
        fleet.run(milliseconds: 60_000)
        #expect(fleet.server("c", on: 4) == nil && fleet.server("c", on: 5) == nil)
        #expect(say(that: 4, isGoneTo: 4) == .done, "any one node tells the others")
        #expect(fleet.run { (try? hasVote(4)) == true })
        // Node 5 is now the only empty node, so its member is replaced automatically.
        #expect(fleet.run(atMost: 60_000) { (try? hasVote(5)) == true })
    }

    @Test func `no member is replaced if the original data directory returns in time`() throws {
        let old = fleet[5].id
        let server = try #require(fleet.server("c", on: 5)).uid
        try empty(5)
        fleet.run(milliseconds: 5_000)
        fleet.kill(fleet[5])
        try fleet.restart(fleet[5], as: old)
        fleet.run(milliseconds: 40_000)
        #expect(fleet.server("c", on: 5)?.uid == server)
        #expect(missingMembers(5, on: 1) == 0)
    }

    @Test func `a member whose data directory returns after its replacement stays removed`() throws {
        let old = fleet[5].id
        try empty(5)
        #expect(fleet.run(atMost: 60_000) { (try? hasVote(5)) == true })
        let new = fleet[5].id
        fleet.kill(fleet[5])
        try fleet.restart(fleet[5], as: old)
        fleet.run(milliseconds: 5_000)
        let leader = try #require(fleet.leader(of: "c").flatMap { fleet.server("c", on: $0) })
        #expect(leader.core.configuration.members.contains { $0.nodeID == new })
        #expect(!leader.core.configuration.members.contains { $0.nodeID == old })
        #expect(fleet.server("c", on: 5)?.core.role != .leader)
    }

    @Test func `no member is rebuilt on an empty node whose advertised address is unreachable`() throws {
        fleet.closedAddresses.insert(fleet[5].address)
        try empty(5)
        fleet.run(milliseconds: 60_000)
        #expect(missingMembers(5, on: 1) == 1, "the empty node has connected")
        #expect(fleet.server("c", on: 5) == nil)
    }
}
