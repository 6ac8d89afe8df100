import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests members whose log entries have crashed their node while being applied.
@Suite struct PoisonedEntryTests {
    private let fleet: KernelFleet

    init() throws {
        fleet = try KernelFleet(3)
        fleet.marks[fleet[2].name] = ApplyMarkPage()
        fleet.kill(fleet[2])
        try fleet.restart(fleet[2])
        try fleet.start("bad", on: [1, 2, 3])
        try fleet.start("good", on: [1, 2, 3])
    }

    /// Kills and restarts node 2 as if the state machine of `uid` had trapped while applying `indexes`.
    private func trap(_ uid: ServerUID, _ indexes: ClosedRange<LogIndex>) throws {
        fleet[2].kernel.engine.applyMark.begin(uid, from: indexes.lowerBound, through: indexes.upperBound)
        fleet.kill(fleet[2])
        try fleet.restart(fleet[2])
    }

    private func state(_ cluster: String) throws -> NodeOverview.Server? {
        let client = fleet.client(of: fleet[2])
        guard case .nodeOverview(let overview)? = client.response(client.ask(.overview(after: nil, limit: 0))) else {
            return nil
        }
        return overview.servers.first { $0.cluster.description == cluster }
    }

    @Test func `a member that crashed its node twice is the only one halted, and retries on request`() throws {
        let uid = try #require(fleet.server("bad", on: 2)).uid
        fleet.run(milliseconds: 2_000)
        let before = try #require(fleet.server("bad", on: 2)).applied
        #expect(before > .zero)
        try trap(uid, 90...99)
        #expect(try state("bad")?.state != "halted", "once may be no fault of it")
        try trap(uid, 95...97)
        #expect(try state("bad")?.state == "halted")
        let note = try #require(try state("bad")).note
        #expect(note.contains("95") && note.contains("--retry-apply") && note.contains("bad@n2"))
        // The halted member still stores the entries that it receives, and is not leader.
        let leader = try #require(fleet.leader(of: "bad"))
        #expect(leader != 2)
        let client = fleet.client(of: fleet[leader])
        let command = client.add(4, to: try #require(fleet.server("bad", on: leader)).uid)[0]
        #expect(client.number(command) == 4)
        #expect(
            fleet.run { fleet.server("bad", on: 2)?.core.lastIndex == fleet.server("bad", on: leader)?.core.lastIndex })
        #expect(fleet.server("bad", on: 2)?.applied == 0)
        #expect(fleet.run { fleet.server("good", on: 2)?.core.leader != nil })
        // The member stays halted after a restart of the node or of the member.
        fleet.kill(fleet[2])
        try fleet.restart(fleet[2])
        #expect(try state("bad")?.state == "halted")
        let own = fleet.client(of: fleet[2])
        let name = try ClusterName("bad")
        #expect(own.response(own.ask(.controlServer(name, .restart, timeoutMilliseconds: 500))) == .done)
        #expect(try state("bad")?.state == "halted")
        #expect(own.response(own.ask(.controlServer(name, .retryApply, timeoutMilliseconds: 500))) == .done)
        let applied = try #require(fleet.server("bad", on: leader)).applied
        // The member still knows its recorded applied index, so the effects of earlier entries are not executed again.
        #expect(try #require(fleet.server("bad", on: 2)).restart.applied >= before)
        #expect(fleet.run { fleet.server("bad", on: 2)?.applied == applied })
        #expect(try state("bad")?.state == "follower")
    }

    @Test func `two crashes with a normal run in between do not halt the member`() throws {
        let bad = try #require(fleet.server("bad", on: 2)).uid
        try trap(bad, 90...99)
        fleet.kill(fleet[2])
        try fleet.restart(fleet[2])
        try trap(bad, 90...99)
        #expect(try state("bad")?.state != "halted")
    }
}
