import FlotillaConsensus
import FlotillaMachine
import FlotillaMachines
import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaLog

/// Tests state machines that take a long time to apply entries.
@Suite struct SlowMachineTests {
    /// Replaces the node's stopwatch so that each applied entry appears to take `nanoseconds`.
    ///
    /// - Returns: a closure that returns the number of entries applied between consecutive readings of the stopwatch.
    private func slowDown(_ rig: ScriptedRig, nanoseconds: UInt64) throws -> () -> [Int] {
        let server = try #require(rig.fleet.server("c", on: 1))
        let machine = try #require(server.machine as? MachineHost<Scripted>)
        var seen: [UInt64] = []
        rig.fleet[1].kernel.engine.stopwatch = {
            seen.append(UInt64(machine.state.told.count))
            return UInt64(machine.state.told.count) * nanoseconds
        }
        return { zip(seen, seen.dropFirst()).map { Int($1 - $0) } }
    }

    private func submit(_ count: Int, _ rig: ScriptedRig) throws -> [UInt64] {
        var command = ByteBuffer()
        Text("say a").encode(into: &command)
        return rig.client(1).submit(Array(repeating: command, count: count), to: try rig.uid(1))
    }

    @Test func `a slow state machine runs for a millisecond per turn, and all its commands get replies`() throws {
        let rig = try ScriptedRig(1)
        let steps = try slowDown(rig, nanoseconds: 1_000_000)
        let numbers = try submit(200, rig)
        #expect(rig.fleet.run { numbers.allSatisfy { rig.client(1).results[$0] != nil } })
        // The stopwatch is read at the start of each turn and after each call, so a difference of zero entries marks
        // the boundary between turns.
        let turns = steps().split(separator: 0).map { $0.reduce(0, +) }
        #expect(turns.reduce(0, +) == 200 && turns[0] <= 64 && turns.dropFirst().allSatisfy { $0 == 1 })
    }

    @Test func `a fast state machine applies all entries in one event loop turn`() throws {
        let rig = try ScriptedRig(1)
        let steps = try slowDown(rig, nanoseconds: 1_000)
        let numbers = try submit(200, rig)
        #expect(rig.fleet.run { numbers.allSatisfy { rig.client(1).results[$0] != nil } })
        #expect(steps().split(separator: 0).map { $0.reduce(0, +) } == [200])
    }

    @Test(arguments: [(20_000_000, true), (1_000_000, false)] as [(UInt64, Bool)])
    func `a state machine that uses a tenth of the event loop's time is reported as slow once`(
        nanoseconds: UInt64, isSlow: Bool
    ) throws {
        let rig = try ScriptedRig(1)
        _ = try slowDown(rig, nanoseconds: nanoseconds)
        for _ in 0..<25 {
            _ = try submit(10, rig)
            rig.fleet.run(milliseconds: 1_000)
        }
        let reports = rig.fleet[1].events.count { if case .engine(.machineIsSlow) = $0 { true } else { false } }
        #expect(reports == (isSlow ? 1 : 0))
        let server = try #require(rig.fleet.server("c", on: 1))
        #expect(server.pace.slowAverage(at: rig.fleet[1].kernel.now) == (isSlow ? nanoseconds : nil))
        #expect(server.pace.slowAverage(at: rig.fleet[1].kernel.now + .seconds(20)) == nil)
    }

    @Test(arguments: [false, true]) func `one long call does not mark a built-in as slow`(isProven: Bool) {
        var pace = ApplyPace()
        #expect(pace.endPeriodIfDue(at: Instant(nanoseconds: 0)) == nil)
        pace.note(entries: 1, nanoseconds: 2_000_000_000, isProven: isProven)
        #expect(pace.endPeriodIfDue(at: Instant(nanoseconds: 10_000_000_000)) == (isProven ? nil : 2_000_000_000))
    }

    @Test func `single commands are timed rarely for a fast state machine, and always for a slow one`() throws {
        let rig = try ScriptedRig(1)
        func timed(of count: Int, nanoseconds: UInt64) throws -> Int {
            let steps = try slowDown(rig, nanoseconds: nanoseconds)
            for _ in 0..<count {
                let number = try submit(1, rig)[0]
                #expect(rig.fleet.run { rig.client(1).results[number] != nil })
            }
            return steps().enumerated().count { $0.offset % 2 == 0 }
        }
        _ = try timed(of: 10, nanoseconds: 1_000)
        #expect(try timed(of: 80, nanoseconds: 1_000) == 10)
        #expect(try timed(of: 80, nanoseconds: 2_000_000) > 72)
    }

    @Test(arguments: [false, true]) func `a slow state machine pauses between steps if another member is busy`(
        isOtherBusy: Bool
    ) throws {
        let rig = try ScriptedRig(1)
        try rig.fleet.start("quick", on: [1])
        rig.fleet.run(milliseconds: 1_000)
        let (kernel, quick) = (rig.fleet[1].kernel, try #require(rig.fleet.server("quick", on: 1)))
        _ = try slowDown(rig, nanoseconds: 4_000_000)
        var command = ByteBuffer()
        Counter.Command(amount: 1).encode(into: &command)
        if isOtherBusy { _ = rig.client(1).submit([command], to: quick.uid) }
        rig.fleet.settle()
        let numbers = try submit(50, rig)
        rig.fleet.settle()
        guard isOtherBusy else {
            return #expect(kernel.engine.budget.restEnd == nil && rig.client(1).results[numbers[49]] != nil)
        }
        let next = try #require(kernel.engine.budget.restEnd)
        #expect(next >= kernel.now + .milliseconds(8))
        #expect(kernel.engine.deadline <= next)
        let number = rig.client(1).submit([command], to: quick.uid)[0]
        rig.fleet.settle()
        #expect(rig.client(1).results[number] != nil && rig.client(1).results[numbers[49]] == nil)
        #expect(rig.fleet.run { numbers.allSatisfy { rig.client(1).results[$0] != nil } })
    }

    @Test(arguments: [false, true]) func `a long command during a snapshot is reported as a copy of the state`(
        isFrozen: Bool
    ) throws {
        let rig = try ScriptedRig(1)
        let server = try #require(rig.fleet.server("c", on: 1))
        for nanoseconds in Array(repeating: 1_000, count: 10) + [300_000_000] as [UInt64] {
            if isFrozen, nanoseconds > 1_000 { server.log.work.beginSnapshot() }
            _ = try slowDown(rig, nanoseconds: nanoseconds)
            let number = try submit(1, rig)[0]
            #expect(rig.fleet.run { rig.client(1).results[number] != nil })
        }
        let warnings = rig.fleet[1].events.filter { if case .engine(.copiedState) = $0 { true } else { false } }
        #expect(warnings == (isFrozen ? [.engine(.copiedState(server.creation.id, milliseconds: 300))] : []))
    }
}
