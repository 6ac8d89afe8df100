/// The shortest of the recent durations of an operation, in constant time and space.
///
/// The shortest duration approximates the cost of the operation without queueing. Samples are kept for one to two
/// periods. A period ends only when the next sample arrives, so the minimum survives a time without samples.
package struct RecentMinimum: Sendable {
    private let periodNanoseconds: UInt64
    private var minimums = (current: UInt64.max, previous: UInt64.max)
    private var periodEnd: UInt64 = 0

    package init(periodSeconds: UInt64) { periodNanoseconds = periodSeconds * 1_000_000_000 }

    /// The shortest duration in nanoseconds, or `nil` before the first sample.
    package var nanoseconds: UInt64? { periodEnd == 0 ? nil : min(minimums.current, minimums.previous) }

    /// Records the duration of one operation.
    ///
    /// - Parameter now: The time of a monotonic clock, in nanoseconds.
    package mutating func record(nanoseconds: UInt64, at now: UInt64) {
        if now >= periodEnd { (minimums, periodEnd) = ((.max, minimums.current), now &+ periodNanoseconds) }
        minimums.current = min(minimums.current, nanoseconds)
    }
}
