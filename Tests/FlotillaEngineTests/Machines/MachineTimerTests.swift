import FlotillaConsensus
import FlotillaMachine
import TestSupport
import Testing

@testable import FlotillaEngine

/// Tests the timers of a state machine, including cases in which the clock of the log's timestamps diverges from the
/// monotonic clock.
@Suite struct MachineTimerTests {
    private static let start = LeaderTime(nanosecondsSince1970: 1_000_000_000)
    private static let now = Instant(nanoseconds: 5)

    @Test func `timers that become due because the clock jumps fire in the order of their times`() {
        var timers = MachineTimers()
        timers.set("c", at: Self.start.advanced(by: .seconds(10)), while: Self.start, Self.now)
        timers.set("b", at: Self.start.advanced(by: .seconds(20)), while: Self.start, Self.now)
        timers.set("a", at: Self.now)
        let later = Self.start.advanced(by: .seconds(60))
        #expect(timers.isLate(at: later, Self.now))
        timers.move(to: later, at: Self.now)
        #expect(timers.removeDue(Self.now, later) == ["c", "b", "a"])
        #expect(timers.next == nil)
    }

    @Test func `a timer does not fire early if the log clock runs at half speed, and needs few checks`() {
        var timers = MachineTimers()
        timers.set("t", at: Self.start.advanced(by: .seconds(3_600)), while: Self.start, Self.now)
        var looks = 0
        while let next = timers.next {
            looks += 1
            let elapsed = next - Self.now
            let fired = timers.removeDue(next, Self.start.advanced(by: elapsed / 2))
            #expect(fired.isEmpty == (elapsed < .seconds(7_200)))
        }
        #expect(looks < 50)
    }

    @Test func `a timer set to the maximum time neither fires nor overflows`() throws {
        var timers = MachineTimers()
        timers.set("t", at: LeaderTime(nanosecondsSince1970: .max), while: Self.start, Self.now)
        let due = try #require(timers.next)
        #expect(due > Self.now && timers.removeDue(due, Self.start).isEmpty)
    }

    @Test func `a timer that is reset fires once, at the time that was set last, on either clock`() {
        var timers = MachineTimers()
        for seconds in [1, 2, 1, 2] { timers.set("a", at: Self.now + .seconds(seconds)) }
        timers.set("b", at: Self.now + .seconds(1))
        timers.set("b", at: Self.start.advanced(by: .seconds(3)), while: Self.start, Self.now)
        timers.set("c", at: Self.now)
        timers.set("c", at: nil)
        #expect(timers.next == Self.now + .seconds(2))
        #expect(timers.removeDue(Self.now + .seconds(9), Self.start.advanced(by: .seconds(9))) == ["a", "b"])
        #expect(timers.next == nil)
    }

    /// Checks that timers scale. If each operation scanned all timers, this test would take an hour.
    @Test(.timeLimit(.minutes(1)), .realTime) func `two hundred thousand timers are set and fire one by one`() {
        var timers = MachineTimers()
        let count = 200_000
        for number in (1...count).reversed() {
            timers.set("\(number)", at: Self.start.advanced(by: .milliseconds(number)), while: Self.start, Self.now)
        }
        var fired: [String] = []
        while let next = timers.next { fired += timers.removeDue(next, Self.start.advanced(by: next - Self.now)) }
        #expect(fired == (1...count).map(String.init))
    }
}
