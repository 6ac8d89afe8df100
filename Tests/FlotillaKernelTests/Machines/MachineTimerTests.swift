import FlotillaConsensus
import FlotillaMachine
import Testing

@testable import FlotillaKernel

/// The timers of a machine, also when the log's clock and the steady one differ.
@Suite struct MachineTimerTests {
    private static let start = LeaderTime(nanosecondsSince1970: 1_000_000_000)
    private static let now = Instant(nanoseconds: 5)

    @Test func `timers that a clock step makes due fire in the order of their times`() {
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

    @Test func `a timer waits for a log clock at half speed, and is checked a few times meanwhile`() {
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

    @Test func `a timer for a time that is never reached does no harm`() throws {
        var timers = MachineTimers()
        timers.set("t", at: LeaderTime(nanosecondsSince1970: .max), while: Self.start, Self.now)
        let due = try #require(timers.next)
        #expect(due > Self.now && timers.removeDue(due, Self.start).isEmpty)
    }

    @Test func `a timer that is set again fires once, at its last time, whichever clock that is of`() {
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

    /// With a scan of all timers for each, this would take an hour.
    @Test(.timeLimit(.minutes(1))) func `two hundred thousand timers are set and fire one by one`() {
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
