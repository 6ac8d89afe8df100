import FlotillaConsensus
import Testing

@testable import FlotillaEngine

@Suite struct WallClockTests {
    private static let start: UInt64 = 1_795_000_000_000_000_000
    private static let hour = Duration.seconds(3_600)

    /// Updates `clock` at `milliseconds` after the start, with a system time that is `ahead` of the true time. Returns
    /// the detected jump, if any.
    private func look(_ clock: inout WallClock, at milliseconds: Int64, ahead: Duration = .zero) -> Duration? {
        let now = Instant.zero + .milliseconds(milliseconds)
        let lead = Int64(ahead / .nanoseconds(1))
        return clock.update(to: UInt64(Int64(Self.start + now.nanoseconds) + lead), at: now)
    }

    /// Returns how far the time that `clock` has accepted is ahead of the true time.
    private func lead(_ clock: WallClock, at milliseconds: Int64) -> Duration {
        let now = Instant.zero + .milliseconds(milliseconds)
        return .nanoseconds(Int64(clock.time(at: now)) - Int64(Self.start + now.nanoseconds))
    }

    @Test func `a small adjustment of the system clock is accepted immediately`() {
        var clock = WallClock(Self.start, at: .zero)
        #expect(look(&clock, at: 100, ahead: .milliseconds(900)) == nil)
        #expect(lead(clock, at: 100) == .milliseconds(900))
        #expect(look(&clock, at: 200, ahead: .milliseconds(1_800)) == nil)
        #expect(lead(clock, at: 5_200) == .milliseconds(1_800))
    }

    @Test(arguments: [WallClockTests.hour, .zero - WallClockTests.hour])
    func `a brief jump is reported in both directions and never accepted`(distance: Duration) {
        var clock = WallClock(Self.start, at: .zero)
        #expect(look(&clock, at: 10_100, ahead: distance) == distance)
        for time in stride(from: 10_200, to: 20_000, by: 100) as StrideTo<Int64> {
            #expect(look(&clock, at: time, ahead: distance) == nil)
            #expect(lead(clock, at: time) == .zero)
        }
        #expect(look(&clock, at: 20_000) == .zero - distance)
        #expect(look(&clock, at: 60_000) == nil)
        #expect(lead(clock, at: 60_000) == .zero)
    }

    @Test func `a jump is accepted after ten seconds, and each further jump restarts that wait`() {
        var clock = WallClock(Self.start, at: .zero)
        #expect(look(&clock, at: 100, ahead: Self.hour) == Self.hour)
        #expect(look(&clock, at: 9_000, ahead: .seconds(60)) == .seconds(60) - Self.hour)
        #expect(look(&clock, at: 18_900, ahead: .seconds(60)) == nil)
        #expect(lead(clock, at: 18_900) == .zero)
        #expect(look(&clock, at: 19_000, ahead: .seconds(60)) == nil)
        #expect(lead(clock, at: 19_000) == .seconds(60))
    }

    @Test func `a forward jump from an impossibly early time is accepted immediately`() {
        var unset = WallClock(5, at: .zero)
        #expect(look(&unset, at: 100) != nil)
        #expect(lead(unset, at: 100) == .zero)
        // In this case the system clock is an hour earlier than a timestamp in one of the node's logs.
        var behind = WallClock(Self.start, at: .zero)
        behind.note(past: Self.start + 3_600_000_000_000)
        #expect(look(&behind, at: 10_100, ahead: .zero - Self.hour) == .zero - Self.hour)
        #expect(lead(behind, at: 10_100) == .zero)
        #expect(look(&behind, at: 10_200, ahead: Self.hour * 2) == Self.hour * 3)
        #expect(lead(behind, at: 10_200) == Self.hour * 2)
        #expect(look(&behind, at: 10_300) == .zero - Self.hour * 2)
        #expect(lead(behind, at: 10_300) == Self.hour * 2)
    }

    @Test func `a backward jump soon after startup is accepted immediately`() {
        var clock = WallClock(Self.start, at: .zero)
        #expect(look(&clock, at: 9_000, ahead: .zero - Self.hour) == .zero - Self.hour)
        #expect(lead(clock, at: 9_000) == .zero - Self.hour)
        #expect(look(&clock, at: 9_100) == Self.hour)
        #expect(lead(clock, at: 9_100) == .zero - Self.hour)
    }

    @Test func `extreme time values do not overflow the wall clock`() {
        var clock = WallClock(.max, at: .zero)
        _ = clock.update(to: 0, at: Instant(nanoseconds: .max))
        _ = clock.update(to: .max, at: Instant(nanoseconds: .max))
        #expect(clock.time(at: Instant(nanoseconds: .max)) <= UInt64(Int64.max))
    }
}
