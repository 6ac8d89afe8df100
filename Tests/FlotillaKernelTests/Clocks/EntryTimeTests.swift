import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests the timestamps of log entries when the wall clocks of nodes are wrong.
@Suite struct EntryTimeTests {
    private static let hour = Duration.seconds(3_600)

    /// Returns the timestamps of the entries in the member's memory table.
    private func times(of server: HostedServer) throws -> [UInt64] {
        try server.table.slices(from: server.table.firstIndex, through: server.core.lastIndex).flatMap {
            slice -> [UInt64] in
            var (rest, times) = (slice, [UInt64]())
            while rest.readableBytes > 0 {
                let header = try rest.withUnsafeReadableBytes { try EntryHeader.verify($0) }
                times.append(header.time)
                rest.moveReaderIndex(forwardBy: header.entryLength)
            }
            return times
        }
    }

    @Test(arguments: [1, 3])
    func `a brief forward jump of the clock does not affect entry timestamps`(count: Int) throws {
        let fleet = try KernelFleet(count)
        try fleet.start("c", on: Array(1...count))
        let leader = try #require(fleet.leader(of: "c"))
        #expect(try fleet.leadOfNewEntry() == .zero)
        fleet.clockLeads[fleet[leader].name] = Self.hour
        for _ in 0..<8 {
            fleet.run(milliseconds: 1_000)
            #expect(try fleet.leadOfNewEntry() == .zero)
        }
        fleet.clockLeads = [:]
        fleet.run(milliseconds: 1_000)
        #expect(try fleet.leadOfNewEntry() == .zero)
        let jumps = fleet[leader].events.compactMap {
            if case .engine(.clockJumped(let jump)) = $0 { jump } else { nil }
        }
        #expect(jumps == [Self.hour, .zero - Self.hour])
        let values = fleet[leader].kernel.overview().values
        #expect(values.first { $0.name == "clock_jumps_total" }?.value == 2)
    }

    @Test func `a leader whose clock stays wrong writes timestamps at most a second too late`() throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        let leader = try #require(fleet.leader(of: "c"))
        fleet.clockLeads[fleet[leader].name] = Self.hour
        for _ in 0..<10 {
            fleet.run(milliseconds: 3_000)
            #expect(try fleet.leadOfNewEntry().isNear(.zero))
        }
        #expect(fleet.leader(of: "c") == leader)
    }

    @Test func `a leader follows a majority's clock correction even if its own clock is unchanged`() throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        let leader = try #require(fleet.leader(of: "c"))
        for number in 1...3 where number != leader { fleet.clockLeads[fleet[number].name] = Self.hour }
        fleet.run(milliseconds: 9_000)
        #expect(try fleet.leadOfNewEntry().isNear(.zero))
        fleet.run(milliseconds: 2_000)
        #expect(try fleet.leadOfNewEntry().isNear(Self.hour))
    }

    @Test(arguments: [1, 3])
    func `a fleet that was down for a day resumes with the current time`(count: Int) throws {
        let fleet = try KernelFleet(count)
        try fleet.start("c", on: Array(1...count))
        _ = try fleet.leadOfNewEntry()
        for node in fleet.nodes { fleet.kill(node) }
        // Advance only the wall clocks, because a host's monotonic clock does not count the time for which the host was
        // off.
        for node in fleet.nodes { fleet.clockLeads[node.name] = .seconds(86_400) }
        for node in fleet.nodes { try fleet.restart(node) }
        #expect(fleet.waitForLeader())
        #expect(try fleet.leadOfNewEntry().isNear(.seconds(86_400)))
    }

    @Test func `entry timestamps never decrease, regardless of leader changes and wrong clocks`() throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        for round in 0..<9 {
            let next = round % 3 + 1
            fleet.clockLeads[fleet[next].name] = [Self.hour, .zero, .seconds(10)][round / 3]
            let (leader, server) = (try #require(fleet.leader(of: "c")), try #require(fleet.server("c", on: next)))
            if leader != next {
                fleet[leader].kernel.transferLeadership(
                    of: try #require(fleet.server("c", on: leader)), to: server.uid)
            }
            #expect(fleet.run { fleet.leader(of: "c") == next && server.core.readyToServe })
            _ = try fleet.leadOfNewEntry()
            fleet.run(milliseconds: round % 2 == 0 ? 12_000 : 500)
        }
        for number in 1...3 {
            let times = try times(of: try #require(fleet.server("c", on: number)))
            #expect(times.count > 15 && times == times.sorted())
        }
    }

    @Test func `a timer with an absolute deadline fires when the log clock jumps past the deadline`() throws {
        let rig = try ScriptedRig()
        try rig.run("alarm t \(rig.fleet.trueTime + Self.hour.wholeNanoseconds)")
        rig.fleet.run(milliseconds: 2_000)
        #expect(try rig.told(1) == [])
        for node in rig.fleet.nodes { rig.fleet.clockLeads[node.name] = Self.hour }
        rig.fleet.run(milliseconds: 9_000)
        #expect(try rig.told(1) == [])
        rig.fleet.run(milliseconds: 3_000)
        #expect(try rig.allAreTold(["timeout t"]))
    }
}
