import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaKernel

/// How logs that are behind or ahead get back to the true time.
@Suite struct EntryTimeCorrectionTests {
    private static let hour = Duration.seconds(3_600)

    /// One node waits for another, and is elected as soon as the other is connected.
    @Test func `the first command after a day carries the time of today`() throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        _ = try fleet.leadOfNewEntry()
        for node in fleet.nodes { fleet.kill(node) }
        for node in fleet.nodes { fleet.clockLeads[node.name] = .seconds(86_400) }
        try fleet.restart(fleet[1])
        fleet.run(milliseconds: 3_000)
        #expect(fleet.leader(of: "c") == nil)
        try fleet.restart(fleet[2])
        #expect(fleet.waitForLeader())
        #expect(try fleet.leadOfNewEntry().isNear(.seconds(86_400)))
    }

    /// The other nodes are of the last release, and one of them may have been down since this one was started.
    @Test(arguments: [false, true])
    func `a node that is down does not keep a log in the past if no other sends its clock`(isDown: Bool) throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        _ = try fleet.leadOfNewEntry()
        for node in fleet.nodes { fleet.kill(node) }
        for number in 1...(isDown ? 2 : 3) { try fleet.restart(fleet[number]) }
        #expect(fleet.waitForLeader())
        let leader = try #require(fleet.leader(of: "c"))
        fleet.clockLeads[fleet[leader].name] = Self.hour
        fleet.run(milliseconds: 12_000)
        #expect(fleet.leader(of: "c") == leader)
        // As after a ping without a clock.
        for peer in fleet[leader].kernel.peers where peer.isUp {
            peer.wallClock = nil
            peer.features.notePing(PeerMessage.Ping(sequence: 0, digest: 0, count: 0, lastBatch: 0))
        }
        #expect(try fleet.leadOfNewEntry().isNear(Self.hour))
    }

    /// A computer without a clock battery: its clock is behind its own log until it is set.
    @Test func `a clock that was behind the log is believed as soon as it is set`() throws {
        let fleet = try KernelFleet(1)
        fleet.clockLeads[fleet[1].name] = Self.hour * 2
        fleet.run(milliseconds: 11_000)
        try fleet.start("c", on: [1])
        #expect(try fleet.leadOfNewEntry().isNear(Self.hour * 2))
        fleet.kill(fleet[1])
        fleet.clockLeads = [:]
        try fleet.restart(fleet[1])
        #expect(fleet.waitForLeader())
        fleet.clockLeads[fleet[1].name] = Self.hour * 3
        fleet.run(milliseconds: 200)
        #expect(try fleet.leadOfNewEntry().isNear(Self.hour * 3))
    }

    @Test func `a log that a clock has put ahead at the start is right again after twice that time`() throws {
        let fleet = try KernelFleet(1)
        try fleet.start("c", on: [1])
        fleet.kill(fleet[1])
        fleet.clockLeads[fleet[1].name] = .seconds(20)
        try fleet.restart(fleet[1])
        #expect(fleet.waitForLeader())
        #expect(try fleet.leadOfNewEntry().isNear(.seconds(20)))
        fleet.run(milliseconds: 10_000)
        fleet.clockLeads = [:]
        // The jump back is believed after 10 s. In the other 20 s half of the lead goes.
        fleet.run(milliseconds: 30_000)
        #expect(try fleet.leadOfNewEntry().isNear(.seconds(10)))
        fleet.run(milliseconds: 21_000)
        #expect(try fleet.leadOfNewEntry() == .zero)
    }

    /// If two clocks disagree, the log begins with the earlier time: a log that is behind is soon corrected.
    @Test(arguments: [1, 2])
    func `one clock that is ahead does not put a new log ahead`(wrong: Int) throws {
        let fleet = try KernelFleet(2)
        fleet.clockLeads[fleet[wrong].name] = Self.hour
        fleet.run(milliseconds: 11_000)
        try fleet.start("c", on: [1, 2])
        #expect(try fleet.leadOfNewEntry().isNear(.zero))
        fleet.run(milliseconds: 10_000)
        #expect(try fleet.leadOfNewEntry().isNear(.zero))
    }
}
