import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine

@Suite struct LogClockTests {
    private static let start: UInt64 = 1_795_000_000_000_000_000
    private static let second: UInt64 = 1_000_000_000

    private func seconds(_ count: UInt64) -> Instant { Instant(nanoseconds: count * Self.second) }

    /// Returns a log clock whose time is `start` at the instant zero.
    private func begun() -> LogClock {
        var clock = LogClock()
        clock.follow(Self.start, at: .zero)
        return clock
    }

    @Test func `the log clock advances at normal speed while the wall clock agrees`() {
        var clock = begun()
        clock.advance(to: seconds(100), towards: Self.start + 100 * Self.second)
        #expect(clock.time == Self.start + 100 * Self.second)
        #expect(clock.newestEntry == Self.start)
        #expect(clock.stamp() == clock.time && clock.newestEntry == clock.time)
    }

    @Test func `the log clock runs at half speed when ahead, and jumps forward when behind`() {
        var clock = begun()
        clock.advance(to: seconds(1), towards: Self.start - 3_600 * Self.second)
        #expect(clock.time == Self.start + Self.second / 2)
        clock.advance(to: seconds(2), towards: Self.start + Self.second + 5)
        #expect(clock.time == Self.start + Self.second + 5)
        clock.advance(to: seconds(2), towards: Self.start + 2 * Self.second)
        #expect(clock.time == Self.start + 2 * Self.second)
    }

    @Test(arguments: [1, 60, 7_200, 14_400] as [UInt64])
    func `a log clock is correct after twice its error, however often it is read`(pause: UInt64) {
        var clock = begun()
        for second in stride(from: pause, through: 14_400, by: Int(pause)) {
            clock.advance(to: seconds(second), towards: Self.start + second * Self.second - 7_200 * Self.second)
            #expect(clock.time >= Self.start + second * Self.second / 2)
        }
        #expect(clock.time == Self.start + 7_200 * Self.second)
    }

    @Test func `the log clock advances with every nanosecond, however far ahead it is`() {
        var clock = begun()
        for nanosecond in 1...1_000 as ClosedRange<UInt64> {
            let before = clock.time
            clock.advance(to: Instant(nanoseconds: nanosecond), towards: 0)
            #expect(clock.time > before)
        }
    }

    @Test func `the log clock jumps forward to the majority's time, but never backwards`() {
        var clock = begun()
        let later = Self.start + 86_400 * Self.second
        clock.advance(to: seconds(2), within: (later - 5)...later)
        #expect(clock.time == later - 5)
        clock.advance(to: seconds(3), within: Self.start...Self.start)
        #expect(clock.time == later - 5 + Self.second / 2)
    }

    @Test func `the log clock advances at normal speed while it is within the majority's range`() {
        var clock = begun()
        let apart = (Self.start - 3_600 * Self.second)...(Self.start + 3_600 * Self.second)
        for second in 1...100 as ClosedRange<UInt64> { clock.advance(to: seconds(second), within: apart) }
        #expect(clock.time == Self.start + 100 * Self.second)
    }

    @Test func `a new log clock starts at the lower bound of the majority's range`() {
        var clock = LogClock()
        #expect(!clock.agrees(with: Self.start, at: seconds(1)))
        clock.advance(to: seconds(1), within: Self.start...(Self.start + 3_600 * Self.second))
        #expect(clock.time == Self.start)
    }

    @Test func `the log clock stops at the highest possible time`() {
        var clock = LogClock()
        clock.follow(.max, at: .zero)
        clock.advance(to: Instant(nanoseconds: .max), towards: 0)
        clock.advance(to: Instant(nanoseconds: .max), within: 0...Limits.entryTime)
        #expect(clock.stamp() == Limits.entryTime)
    }
}
