import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests leaders that are removed from their cluster during a network partition or a crash.
@Suite struct RemovedLeaderTests {
    /// A leader with a pending command is partitioned, and the other members remove the leader before the partition
    /// heals.
    @Test func `a removed leader fails its pending commands with an unknown outcome`() throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        let uid = try #require(fleet.server("c", on: 1)).uid
        let client = fleet.client(of: fleet[1])
        fleet.cut(fleet[1], fleet[2])
        fleet.cut(fleet[1], fleet[3])
        let command = client.add(5, to: uid)[0]
        #expect(client.rejection(command) == nil)
        #expect(fleet.run { [2, 3].contains { fleet.server("c", on: $0)?.core.role == .leader } })
        let next = fleet.server("c", on: 2)?.core.role == .leader ? 2 : 3
        let server = try #require(fleet.server("c", on: next))
        fleet.run(milliseconds: 500)
        let other = fleet.client(of: fleet[next])
        let change = other.ask(
            .changeMembers(server.uid, .remove(try ServerID("c@n1")), waits: true, timeoutMilliseconds: 5_000))
        #expect(fleet.run { other.response(change) != nil })
        fleet.heal()
        fleet.run(milliseconds: 60_000)
        #expect(fleet.server("c", on: 1)?.core.isRemoved == true)
        #expect(client.rejection(command)?.code == .outcomeUnknown)
    }

    /// The member on `n2` is promoted, becomes leader and appends its own removal. Its node crashes while only its own
    /// disk has that entry, and before the member has recorded that its promotion is committed.
    @Test func `two intact members elect a leader after a crash during a removal`() throws {
        let fleet = try KernelFleet(2)
        try fleet.start("c", on: [1])
        fleet.run(milliseconds: 1_100)
        #expect(try fleet.changeMembers(.add(on: fleet[2].name, .voter))?.changed != nil)
        let (first, second) = (try #require(fleet.server("c", on: 1)), try #require(fleet.server("c", on: 2)))
        fleet.send(.transferLeadership(first.uid, to: fleet[2].name, timeoutMilliseconds: 1_000), to: 1)
        try #require(fleet.run { second.core.readyToServe })
        fleet.delay = { _, _ in .milliseconds(10) }
        fleet.send(
            .changeMembers(second.uid, .remove(second.creation.id), waits: true, timeoutMilliseconds: 5_000), to: 2)
        try #require(fleet.run { second.core.isRetiring })
        try fleet.restart(2)
        #expect(fleet.server("c", on: 2)?.core.committedConfiguration.isVoter(second.uid) == false)
        #expect(fleet.run { fleet.isWhole(on: [1]) })
    }
}
