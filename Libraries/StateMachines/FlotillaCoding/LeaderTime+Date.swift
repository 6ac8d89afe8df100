import FlotillaMachine

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

extension LeaderTime {
    /// This time as a date, to about a microsecond. It is the same on every member, so use it in place of `Date()`.
    @_disfavoredOverload
    public var date: Date { Date(timeIntervalSince1970: Double(nanosecondsSince1970) / 1e9) }

    /// The time of a date, or the nearest one that there is.
    @_disfavoredOverload
    public init(_ date: Date) {
        let nanoseconds = (date.timeIntervalSince1970 * 1e9).rounded()
        self.init(nanosecondsSince1970: UInt64(exactly: nanoseconds) ?? (nanoseconds > 0 ? .max : 0))
    }
}
