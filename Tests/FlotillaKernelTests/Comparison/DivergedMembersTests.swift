import FlotillaConsensus
import FlotillaLog
import FlotillaMachine
import FlotillaMachines
import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests members that apply the same entries but produce different results.
@Suite struct DivergedMembersTests {
    /// Returns a fleet with one cluster on all nodes, whose members compare reply checksums every eight entries.
    private func fleet(
        _ count: Int, machine: String = "counter", machines: MachineRegistry = .shipped,
        halts: HaltDiffering = KernelConfiguration().haltDiffering,
        older: Int? = nil
    ) throws -> KernelFleet {
        var configuration = KernelConfiguration()
        configuration.comparedEntries = 8
        configuration.comparedStateInterval = 16
        configuration.haltDiffering = halts
        let fleet = try KernelFleet(count, machines: machines, configuration: configuration)
        // Simulate a node of an earlier release, which does not report the checksum of its executable.
        if let older { fleet[older].kernel.engine.program = nil }
        try fleet.start("c", machine: machine, on: Array(1...count))
        fleet.run(milliseconds: 300)
        return fleet
    }

    /// Adds one to the counter, `count` times.
    ///
    /// - Returns: the leader's last reply.
    @discardableResult
    private func add(_ count: Int, in fleet: KernelFleet) throws -> Int64? {
        let leader = try #require(fleet.leader(of: "c"))
        let client = fleet.client(of: fleet[leader])
        let commands = (0..<count).map { _ in TestClient.addition(1) }
        let numbers = client.submit(commands, to: try #require(fleet.server("c", on: leader)).uid)
        return numbers.last.flatMap(client.number)
    }

    private func differences(on node: KernelFleet.Node) -> [MemberDifference] {
        node.events.compactMap { if case .engine(.membersDiffer(let difference)) = $0 { difference } else { nil } }
    }

    private func name(_ number: Int) throws -> ServerID {
        try ServerID(cluster: ClusterName("c"), node: NodeName("n\(number)"))
    }

    /// Returns whether `old` was replaced on node `number` by a new voter that has caught up.
    private func isReplaced(_ old: HostedServer, on number: Int, in fleet: KernelFleet) -> Bool {
        guard let server = fleet.server("c", on: number), server.uid != old.uid else { return false }
        return server.core.committedConfiguration.isVoter(server.uid) && server.applied == server.core.lastIndex
            && server.core.leader != nil
    }

    @Test func `members with equal checksums log no divergence`() throws {
        let fleet = try fleet(3)
        #expect(try add(100, in: fleet) == 100)
        fleet.run(milliseconds: 100)
        for number in 1...3 {
            let server = try #require(fleet.server("c", on: number))
            #expect(fleet[number].sentToPeers.contains(.memberDigest))
            #expect(differences(on: fleet[number]).isEmpty && server.comparison.open.isEmpty && !server.isTracked)
        }
    }

    @Test func `a follower with corrupted memory halts and is replaced`() async throws {
        let fleet = try fleet(3)
        let files = try await FleetFiles(fleet)
        let leader = try #require(fleet.leader(of: "c"))
        let follower = leader % 3 + 1
        let other = 6 - leader - follower
        let old = try #require(fleet.server("c", on: follower))
        try old.spoil(with: 5 as Int64)
        #expect(try add(10, in: fleet) == 10)
        #expect(old.failure?.message.contains("entries 1 to 8") == true)
        let names = try [leader, other, follower].map { try name($0) }
        for number in 1...3 {
            let found = try #require(differences(on: fleet[number]).first)
            #expect(found.first == 1 && found.last == 8 && found.verdict == .majority && !found.isOfState)
            #expect(Set(found.groups[0]) == Set(names.prefix(2)) && found.groups[1] == [names[2]])
        }
        let shown = fleet[leader].kernel.overview().servers[0]
        #expect(shown.state == "leader" && shown.note.contains("c@n\(follower)"))
        #expect(shown.values.contains(NamedValue("members_differ", 1)))
        #expect(await files.run { isReplaced(old, on: follower, in: fleet) })
        #expect(try add(20, in: fleet) == 30)
        #expect(try fleet.add(0, at: leader) == 30)
        await files.run(milliseconds: 100)
        #expect(fleet.server("c", on: follower)?.failure == nil)
        #expect(fleet.server("c", on: follower)?.counters.snapshotsInstalled == 1, "a replay could diverge again")
        #expect(old.log.snapshots.newestIndex >= 8, "the overwritten state is among the discarded files")
        #expect(fleet[leader].kernel.overview().servers[0].note.isEmpty, "the difference is over")
    }

    @Test func `a leader with corrupted memory stops serving at once, and transfers leadership`() async throws {
        let fleet = try fleet(3)
        let files = try await FleetFiles(fleet)
        let leader = try #require(fleet.leader(of: "c"))
        let old = try #require(fleet.server("c", on: leader))
        try old.spoil(with: 5 as Int64)
        #expect(try add(10, in: fleet) == 15)
        #expect(old.failure != nil)
        #expect(await files.run { isReplaced(old, on: leader, in: fleet) })
        #expect(await files.run { fleet.leader(of: "c") != nil })
        #expect(try add(1, in: fleet) == 11, "the others were right")
    }

    @Test(arguments: [2, 3, 4])
    func `if all voters have reported and no majority agrees, the others are rebuilt from the leader`(
        count: Int
    ) async throws {
        let fleet = try fleet(count)
        let files = try await FleetFiles(fleet)
        let leader = try #require(fleet.leader(of: "c"))
        let old = try (1...count).map { try #require(fleet.server("c", on: $0)) }
        for number in 1...count { try old[number - 1].spoil(with: Int64(100 * number)) }
        let reply = try add(10, in: fleet)
        for number in 1...count { #expect(differences(on: fleet[number]).first?.verdict == .leader) }
        #expect((1...count).filter { old[$0 - 1].failure == nil } == [leader])
        #expect(
            await files.run(atMost: 30_000) {
                (1...count).allSatisfy { $0 == leader || isReplaced(old[$0 - 1], on: $0, in: fleet) }
            })
        #expect(fleet[leader].kernel.engine.knownDifference(of: old[leader - 1]) == nil)
        guard count > 2 else { return }
        fleet.kill(fleet[leader])
        #expect(await files.run { fleet.leader(of: "c").map { $0 != leader } ?? false })
        #expect(try add(1, in: fleet) == reply.map { $0 + 1 })
    }

    /// Returns the error with which a member rejects a query of its own state.
    private func refusal(ofQueryOn number: Int, in fleet: KernelFleet) throws -> FlotillaError? {
        let client = fleet.client(of: fleet[number])
        return client.rejection(client.query(try #require(fleet.server("c", on: number)).uid, .local))
    }

    @Test(arguments: [true, false])
    func `while a voter is missing, a differing follower neither serves nor is overwritten`(
        isLeaderWrong: Bool
    ) async throws {
        let fleet = try fleet(3)
        let files = try await FleetFiles(fleet)
        let leader = try #require(fleet.leader(of: "c"))
        let (follower, missing) = (leader % 3 + 1, (leader + 1) % 3 + 1)
        let (leading, following) = try (
            #require(fleet.server("c", on: leader)), #require(fleet.server("c", on: follower))
        )
        fleet.kill(fleet[missing])
        let (wrong, right) = isLeaderWrong ? (leader, follower) : (follower, leader)
        try (isLeaderWrong ? leading : following).spoil(with: 5 as Int64)
        try add(10, in: fleet)
        await files.run(milliseconds: 25_000)
        #expect(fleet.server("c", on: follower) === following && following.failure == nil && leading.failure == nil)
        #expect(
            try refusal(ofQueryOn: follower, in: fleet)?.code == .busy && refusal(ofQueryOn: leader, in: fleet) == nil)
        #expect(following.core.isReluctantToLead)

        try await files.restart(missing)
        #expect(
            await files.run(atMost: 60_000) { isReplaced(isLeaderWrong ? leading : following, on: wrong, in: fleet) })
        #expect(fleet.server("c", on: right) === (isLeaderWrong ? following : leading))
        #expect(try refusal(ofQueryOn: follower, in: fleet) == nil && add(1, in: fleet) == 11)
    }

    /// The leader never computes its own checksum for the range, as if it had skipped the range by installing a
    /// snapshot, so the comparison stays pending until it times out.
    @Test func `the checksum of a removed member is ignored`() throws {
        let fleet = try fleet(3)
        let leader = try #require(fleet.leader(of: "c"))
        let server = try #require(fleet.server("c", on: leader))
        let others = (1...3).filter { $0 != leader }
        for number in others {
            let sender = try #require(fleet.server("c", on: number)).uid
            let digest = MemberDigest(
                address: ConsensusAddress(cluster: server.creation.clusterID, sender: sender, target: server.uid),
                subject: .replies, first: 801, last: 808, term: 1, version: 0, checksum: UInt32(number))
            fleet[leader].kernel.engine.receive(
                digest, from: try #require(fleet[leader].kernel.peersByID[fleet[number].id]))
        }
        try #require(server.comparison.open.first?.results.count == 2)
        let client = fleet.client(of: fleet[leader])
        let removal = MemberChange.remove(try name(others[0]))
        let asked = client.ask(.changeMembers(server.uid, removal, waits: true, timeoutMilliseconds: 5_000))
        #expect(fleet.run { client.response(asked) != nil } && server.core.configuration.members.count == 2)
        #expect(fleet.run(atMost: 15_000) { server.comparison.open.isEmpty })
        #expect(differences(on: fleet[leader]).isEmpty)
    }

    @Test func `voters of an earlier release are not compared, but count towards the size of a majority`() throws {
        let fleet = try fleet(3, older: 3)
        try #require(fleet.server("c", on: 2)).spoil(with: 5 as Int64)
        try add(10, in: fleet)
        fleet.run(milliseconds: 100)
        let found = try #require(differences(on: fleet[1]).first)
        let groups: Set<[ServerID]> = try [[name(1)], [name(2)]]
        #expect(found.verdict == .undecided && Set(found.groups) == groups)
        #expect(differences(on: fleet[3]).isEmpty && fleet[3].kernel.engine.counters.unknownFrames == 0)
        #expect(!fleet[3].sentToPeers.contains(.memberDigest))
        for number in 1...3 { #expect(fleet.server("c", on: number)?.failure == nil) }
    }

    @Test func `three agreeing voters of five are a majority, even if a voter runs an earlier release`() async throws {
        let fleet = try fleet(5, older: 5)
        let files = try await FleetFiles(fleet)
        let leader = try #require(fleet.leader(of: "c"))
        let spoilt = leader == 2 ? 3 : 2
        let old = try #require(fleet.server("c", on: spoilt))
        try old.spoil(with: 5 as Int64)
        try add(10, in: fleet)
        #expect(old.failure != nil)
        #expect(await files.run { isReplaced(old, on: spoilt, in: fleet) })
    }

    @Test func `members that run different executables are not compared`() throws {
        let fleet = try fleet(3)
        for number in 1...3 { fleet[number].kernel.engine.program = UInt64(number) }
        fleet.run(milliseconds: 300)
        try #require(fleet.server("c", on: 2)).spoil(with: 5 as Int64)
        try add(100, in: fleet)
        fleet.run(milliseconds: 20_000)
        for number in 1...3 { #expect(differences(on: fleet[number]).isEmpty) }
    }

    @Test(arguments: [HaltDiffering.shipped, .all, .none])
    func `a custom state machine halts on divergence only with the policy all`(halts: HaltDiffering) throws {
        let fleet = try fleet(3, machine: "versioned", machines: .versioned(FirstCode.self), halts: halts)
        let follower = try #require(fleet.leader(of: "c")) % 3 + 1
        let server = try #require(fleet.server("c", on: follower))
        try server.spoil(with: 5 as Int64)
        try add(10, in: fleet)
        #expect(!differences(on: fleet[follower]).isEmpty)
        #expect((server.failure != nil) == (halts == .all))
    }

    @Test func `a member that diverges again after it was replaced stays halted`() async throws {
        let fleet = try fleet(3)
        let files = try await FleetFiles(fleet)
        let follower = try #require(fleet.leader(of: "c")) % 3 + 1
        let first = try #require(fleet.server("c", on: follower))
        try first.spoil(with: 5 as Int64)
        try add(10, in: fleet)
        #expect(await files.run { isReplaced(first, on: follower, in: fleet) })
        let second = try #require(fleet.server("c", on: follower))
        try second.spoil(with: 5 as Int64)
        try add(20, in: fleet)
        #expect(second.failure != nil)
        await files.run(milliseconds: 12_000)
        #expect(fleet.server("c", on: follower) === second && second.core.leader != nil && !second.isTracked)
        #expect(second.failure?.message.contains("without failover") == true)

        // After a restart of its node, the member does not serve until it has been rebuilt once more.
        fleet.kill(fleet[follower])
        try await files.restart(follower)
        let restarted = try #require(fleet.server("c", on: follower))
        #expect(restarted.uid == second.uid && restarted.failure != nil)
        #expect(await files.run { isReplaced(second, on: follower, in: fleet) })
        #expect(fleet[follower].kernel.engine.distrusted.value.isEmpty)
    }

    @Test func `a restarted member takes part in comparisons without false reports of divergence`() throws {
        let fleet = try fleet(3)
        let follower = try #require(fleet.leader(of: "c")) % 3 + 1
        try add(12, in: fleet)
        fleet.kill(fleet[follower])
        try add(30, in: fleet)
        try fleet.restart(fleet[follower])
        #expect(
            fleet.run {
                fleet.server("c", on: follower).map { $0.applied == $0.core.lastIndex && $0.applied > 40 } ?? false
            })
        try add(30, in: fleet)
        fleet.run(milliseconds: 20_000)
        for number in 1...3 { #expect(differences(on: fleet[number]).isEmpty) }
        #expect(fleet[follower].sentToPeers.contains(.memberDigest))
    }
}
