import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests that a corrupted member continues to vote until its removal is committed.
@Suite struct CorruptedServerTests {
    private func fleet(_ count: Int, delay: Int) throws -> KernelFleet {
        var configuration = KernelConfiguration()
        configuration.comparedEntries = 8
        let fleet = try KernelFleet(count, configuration: configuration)
        try fleet.start("c", on: Array(1...count))
        #expect(try fleet.add(7, at: 1) == 7)
        fleet.delay = { _, _ in .milliseconds(delay) }
        return fleet
    }

    /// Runs the fleet until `holds` returns `true`. Returns `false` after a timeout, or if a member in `corrupted` was
    /// deleted before any member had committed its removal.
    private func run(_ fleet: KernelFleet, watching corrupted: [HostedServer], until holds: () -> Bool) -> Bool {
        fleet.run(atMost: 40_000) { isDeletedEarly(corrupted, in: fleet) || holds() }
            && !isDeletedEarly(corrupted, in: fleet)
    }

    private func isDeletedEarly(_ corrupted: [HostedServer], in fleet: KernelFleet) -> Bool {
        let known = fleet.hosts.compactMap { fleet.server("c", on: $0)?.core }.filter(\.hasBeenMember)
        return corrupted.contains { server in
            server.isObsolete && known.allSatisfy { $0.committedConfiguration.member(server.uid) != nil }
        }
    }

    @Test(arguments: [0, 15, 100], [1, 2])
    func `a corrupted member of two helps elect the leader that replaces it`(delay: Int, hurt: Int) throws {
        let fleet = try fleet(2, delay: delay)
        try fleet.restart(hurt)
        let corrupted = try fleet.corruptSnapshot(on: hurt)
        #expect(run(fleet, watching: [corrupted]) { fleet.isWhole(on: [1, 2]) })
        #expect(try fleet.add(1, at: fleet.servingLeader().node) == 8)
    }

    @Test(arguments: [0, 15, 100], [[1, 2], [2, 3]])
    func `two corrupted members of three are replaced one at a time`(delay: Int, hurt: [Int]) throws {
        let fleet = try fleet(3, delay: delay)
        fleet.run(milliseconds: 500)
        let corrupted = try hurt.map { try fleet.corruptSnapshot(on: $0) }
        let whole = try #require(fleet.server("c", on: 6 - hurt[0] - hurt[1]))
        var fewestVoters = 3
        let isOver = run(fleet, watching: corrupted) {
            fewestVoters = min(fewestVoters, whole.core.configuration.voters.count)
            return fleet.isWhole(on: [1, 2, 3])
        }
        #expect(isOver && fewestVoters >= 2)
        #expect(!fleet.nodes.flatMap(\.events).contains { if case .memberRefused = $0 { true } else { false } })
        #expect(try fleet.add(1, at: fleet.servingLeader().node) == 8)
    }

    /// Corrupts one of four voters while another voter is down.
    ///
    /// - Parameter differs: Whether the member's state diverges from the other members. Otherwise its snapshot is
    ///   corrupted.
    @Test(arguments: [15, 250], [true, false])
    func `the leader survives one offline and one corrupted voter of four`(delay: Int, differs: Bool) async throws {
        let fleet = try fleet(4, delay: 0)
        // A diverged member is rebuilt from a snapshot, which needs files.
        let files = differs ? try await FleetFiles(fleet) : nil
        fleet.run(milliseconds: 500)
        let (leader, corrupted) = (try #require(fleet.server("c", on: 1)), try #require(fleet.server("c", on: 2)))
        if differs {
            try corrupted.spoil(with: 5 as Int64)
            fleet.client(of: fleet[1]).submit((0..<10).map { _ in TestClient.addition(0) }, to: leader.uid)
        } else {
            try fleet.corruptSnapshot(on: 2)
        }
        fleet.kill(fleet[4])
        fleet.delay = { _, _ in .milliseconds(delay) }
        func isReplaced() -> Bool { corrupted.isObsolete && leader.core.committedConfiguration.voters.count == 4 }
        _ = await files?.run(atMost: 40_000) { isDeletedEarly([corrupted], in: fleet) || isReplaced() }
        #expect(run(fleet, watching: [corrupted], until: isReplaced))
        #expect(leader.core.term == 1)
        fleet.delay = { _, _ in .zero }
        #expect(try fleet.add(1, at: 1) == 8)
    }

    @Test func `a corrupted member that is intact after a restart is not replaced later`() throws {
        let fleet = try fleet(3, delay: 0)
        fleet.kill(fleet[3])
        let uid = try fleet.corruptSnapshot(on: 2).uid
        fleet.run(milliseconds: 1_000)
        try fleet.restart(2)
        fleet.run(milliseconds: 6_000)
        try fleet.restart(3)
        fleet.run(milliseconds: 2_000)
        #expect(fleet.isWhole(on: [1, 2, 3]) && fleet.server("c", on: 2)?.uid == uid)
    }
}
