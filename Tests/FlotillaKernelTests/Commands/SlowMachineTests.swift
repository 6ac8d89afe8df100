import FlotillaConsensus
import FlotillaMachine
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaKernel

/// Machines that take long to apply entries.
@Suite struct SlowMachineTests {
    /// Has each entry that a server applies take some time on its node's stopwatch.
    ///
    /// - Returns: how many entries each run has applied.
    private func slowDown(_ rig: ScriptedRig, nanoseconds: UInt64) throws -> () -> [Int] {
        let server = try #require(rig.fleet.server("c", on: 1))
        var seen: [UInt64] = []
        rig.fleet[1].kernel.stopwatch = { [unowned server] in
            seen.append(server.applied.rawValue)
            return server.applied.rawValue * nanoseconds
        }
        return { zip(seen, seen.dropFirst()).map { Int($1 - $0) } }
    }

    private func submit(_ count: Int, _ rig: ScriptedRig) throws -> [UInt64] {
        var command = ByteBuffer()
        Text("say a").encode(into: &command)
        return rig.client(1).submit(Array(repeating: command, count: count), to: try rig.uid(1))
    }

    @Test func `a slow machine gets a millisecond in a turn, and all its commands are answered`() throws {
        let rig = try ScriptedRig(1)
        let steps = try slowDown(rig, nanoseconds: 1_000_000)
        let numbers = try submit(200, rig)
        #expect(rig.fleet.run { numbers.allSatisfy { rig.client(1).results[$0] != nil } })
        // The stopwatch is read before each run and after each call, so a step of 0 is where a turn ends.
        let turns = steps().split(separator: 0).map { $0.reduce(0, +) }
        #expect(turns.reduce(0, +) == 200 && turns[0] <= 64 && turns.dropFirst().allSatisfy { $0 == 1 })
    }

    @Test func `a fast machine applies all in one turn`() throws {
        let rig = try ScriptedRig(1)
        let steps = try slowDown(rig, nanoseconds: 1_000)
        let numbers = try submit(200, rig)
        #expect(rig.fleet.run { numbers.allSatisfy { rig.client(1).results[$0] != nil } })
        #expect(steps().split(separator: 0).map { $0.reduce(0, +) } == [200])
    }

    @Test(arguments: [(20_000_000, true), (1_000_000, false)] as [(UInt64, Bool)])
    func `a machine that takes a tenth of the time is reported once, while that lasts`(
        nanoseconds: UInt64, isSlow: Bool
    ) throws {
        let rig = try ScriptedRig(1)
        _ = try slowDown(rig, nanoseconds: nanoseconds)
        for _ in 0..<25 {
            _ = try submit(10, rig)
            rig.fleet.run(milliseconds: 1_000)
        }
        let reports = rig.fleet[1].events.count { if case .machineIsSlow = $0 { true } else { false } }
        #expect(reports == (isSlow ? 1 : 0))
        let server = try #require(rig.fleet.server("c", on: 1))
        #expect(server.pace.slowAverage(at: rig.fleet[1].kernel.now) == (isSlow ? nanoseconds : nil))
        #expect(server.pace.slowAverage(at: rig.fleet[1].kernel.now + .seconds(20)) == nil)
    }
}
