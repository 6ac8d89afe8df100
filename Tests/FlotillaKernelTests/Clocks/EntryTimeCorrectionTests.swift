import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests how a log's timestamps return to the true time after they were too early or too late.
@Suite struct EntryTimeCorrectionTests {
    private static let hour = Duration.seconds(3_600)

    /// Node 1 restarts alone, and a leader is elected as soon as node 2 connects.
    @Test func `the first command after a day of downtime has the current time`() throws {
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

    /// Simulates a host without a clock battery, whose clock is earlier than its log's timestamps until the clock is
    /// set.
    @Test func `a clock that was earlier than the log is trusted as soon as it is corrected`() throws {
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

    @Test func `a log clock that is ahead becomes correct after twice its error`() throws {
        let fleet = try KernelFleet(1)
        try fleet.start("c", on: [1])
        fleet.kill(fleet[1])
        fleet.clockLeads[fleet[1].name] = .seconds(20)
        try fleet.restart(fleet[1])
        #expect(fleet.waitForLeader())
        #expect(try fleet.leadOfNewEntry().isNear(.seconds(20)))
        fleet.run(milliseconds: 10_000)
        fleet.clockLeads = [:]
        // The backward jump is accepted after 10 s. In the remaining 20 s, the log clock's error shrinks from 20 s to
        // 10 s.
        fleet.run(milliseconds: 30_000)
        #expect(try fleet.leadOfNewEntry().isNear(.seconds(10)))
        fleet.run(milliseconds: 21_000)
        #expect(try fleet.leadOfNewEntry() == .zero)
    }

    /// If two clocks disagree, a new log starts at the earlier time, because a log clock can be corrected forwards
    /// immediately.
    @Test(arguments: [1, 2])
    func `one clock that is ahead does not give a new log future timestamps`(wrong: Int) throws {
        let fleet = try KernelFleet(2)
        fleet.clockLeads[fleet[wrong].name] = Self.hour
        fleet.run(milliseconds: 11_000)
        try fleet.start("c", on: [1, 2])
        #expect(try fleet.leadOfNewEntry().isNear(.zero))
        fleet.run(milliseconds: 10_000)
        #expect(try fleet.leadOfNewEntry().isNear(.zero))
    }
}
