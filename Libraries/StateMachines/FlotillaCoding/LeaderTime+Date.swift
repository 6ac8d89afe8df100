import FlotillaMachine

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

extension LeaderTime {
    /// The time as a date, with a precision of about a microsecond.
    ///
    /// In a state machine, use `context.time.date` instead of `Date()`, which differs between members.
    @_disfavoredOverload
    public var date: Date { Date(timeIntervalSince1970: Double(nanosecondsSince1970) / 1e9) }

    /// Creates a time from a date, clamped to the range of `LeaderTime`.
    @_disfavoredOverload
    public init(_ date: Date) {
        let nanoseconds = (date.timeIntervalSince1970 * 1e9).rounded()
        self.init(nanosecondsSince1970: UInt64(exactly: nanoseconds) ?? (nanoseconds > 0 ? .max : 0))
    }
}
