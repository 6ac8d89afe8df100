import FlotillaConsensus
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests timers when the wall clock is repeatedly advanced by less than a second, as a periodic synchronization job
/// would do.
@Suite struct TimerAfterClockStepsTests {
    @Test func `a timer set to an absolute time does not fire late after many small clock jumps`() throws {
        let rig = try ScriptedRig(1)
        let start = rig.fleet.trueTime
        try rig.run("alarm t \(start + 60_000_000_000)")
        for step in 1...50 {
            rig.fleet.clockLeads[rig.fleet[1].name] = .milliseconds(400 * step)
            rig.fleet.run(milliseconds: 1_000)
        }
        #expect(rig.fleet.wallClock(of: rig.fleet[1].name) > start + 69_000_000_000)
        #expect(try rig.told(1) == ["timeout t"])
    }
}
