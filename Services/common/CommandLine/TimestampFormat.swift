import Foundation

/// Converts between timestamps as text and nanoseconds since 1970.
package enum TimestampFormat {
    /// Parses a date and time with a time zone, such as `2026-11-22T10:15:30.5+01:00`, into nanoseconds since 1970.
    ///
    /// Foundation's parser is too lenient: it accepts February 30 as a day in March, and ignores text after the time
    /// zone.
    ///
    /// - Returns: `nil` for any other text, and for a time before 1970 or too late for an entry's timestamp.
    package static func parse(_ text: String) -> UInt64? {
        let pattern =
            /(\d{4}-\d\d?-\d\d?T\d\d?:\d\d?:\d\d?)(?:\.(\d{1,9}))?(?:[Zz]|UTC|GMT|([+-])([01]\d)(?::?([0-5]\d))?)/
        guard let (_, local, fraction, sign, hours, minutes) = text.wholeMatch(of: pattern.asciiOnlyDigits())?.output
        else { return nil }
        let numbers = local.split { !$0.isNumber }.map { Int($0) }
        var calendar = Calendar(identifier: .gregorian)
        calendar.timeZone = .gmt
        let parts = DateComponents(
            year: numbers[0], month: numbers[1], day: numbers[2], hour: numbers[3], minute: numbers[4],
            second: numbers[5])
        guard parts.isValidDate(in: calendar), let date = calendar.date(from: parts) else { return nil }
        let offset = (Int(hours ?? "0") ?? 0) * 3_600 + (Int(minutes ?? "0") ?? 0) * 60
        let seconds = Int(date.timeIntervalSince1970) - (sign == "-" ? -offset : offset)
        guard (0..<Int(Int64.max / 1_000_000_000)).contains(seconds) else { return nil }
        let nanoseconds = UInt64(((fraction ?? "") + "000000000").prefix(9)) ?? 0
        return UInt64(seconds) * 1_000_000_000 + nanoseconds
    }

    /// Formats a time in UTC, rounded down to milliseconds.
    package static func text(_ nanoseconds: Int64) -> String {
        let (seconds, rest) = max(0, nanoseconds).quotientAndRemainder(dividingBy: 1_000_000_000)
        let whole = Date(timeIntervalSince1970: Double(seconds)).formatted(.iso8601).dropLast()
        return "\(whole).\(String(1_000 + rest / 1_000_000).dropFirst())Z"
    }
}
