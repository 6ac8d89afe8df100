import FlotillaCommandLine
import Testing

@testable import FlotillaArchive

@Suite struct TimestampFormatTests {
    @Test(
        arguments: [
            ("1970-01-02T00:00:00Z", 86_400_000_000_000), ("1970-01-02T01:30:00+01:30", 86_400_000_000_000),
            ("1970-01-01T23:00:00-0100", 86_400_000_000_000), ("1970-01-02T02:00:00.5+02", 86_400_500_000_000),
            ("2026-11-22T10:15:30.123456789Z", 1_795_342_530_123_456_789),
        ] as [(String, UInt64)])
    func `a timestamp is parsed with nanosecond precision`(text: String, nanoseconds: UInt64) {
        #expect(TimestampFormat.parse(text) == nanoseconds)
    }

    @Test(arguments: [
        "2026-02-30T10:15:30Z", "2026-11-22T25:15:30Z", "2026-11-22T10:15:30", "2026-11-22T10:15:30Z+02:00",
        "2026-11-22T10:15:30+01:00 PM", "2026-11-22", "2300-01-01T00:00:00Z", "1969-12-31T23:59:59Z", "",
    ])
    func `an invalid, ambiguous or out-of-range timestamp is rejected`(text: String) {
        #expect(TimestampFormat.parse(text) == nil)
    }

    @Test func `a formatted timestamp is rounded down to milliseconds`() {
        #expect(TimestampFormat.text(1_795_342_530_009_999_999) == "2026-11-22T10:15:30.009Z")
    }
}
