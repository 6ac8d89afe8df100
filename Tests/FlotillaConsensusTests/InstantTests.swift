import FlotillaConsensus
import Testing

@Suite struct InstantTests {
    @Test func `adding a duration to an instant saturates at the maximum and ignores negative durations`() {
        #expect(Instant(nanoseconds: 5) + .nanoseconds(7) == Instant(nanoseconds: 12))
        #expect(Instant(nanoseconds: .max - 1) + .seconds(1) == Instant(nanoseconds: .max))
        #expect(Instant(nanoseconds: 5) + .seconds(-1) == Instant(nanoseconds: 5))
    }

    @Test func `the difference between two instants is never negative`() {
        #expect(Instant(nanoseconds: 12) - Instant(nanoseconds: 5) == .nanoseconds(7))
        #expect(Instant(nanoseconds: 5) - Instant(nanoseconds: 12) == .zero)
    }

    @Test func `wholeNanoseconds converts a duration and clamps it to the range of UInt64`() {
        #expect(Duration.milliseconds(1_500).wholeNanoseconds == 1_500_000_000)
        #expect(Duration.seconds(-1).wholeNanoseconds == 0)
        #expect(Duration.seconds(Int64.max).wholeNanoseconds == .max)
    }
}
