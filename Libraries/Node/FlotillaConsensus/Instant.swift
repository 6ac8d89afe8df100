/// A point in time on the caller's monotonic clock. The consensus module never reads a clock itself.
@usableFromInline
package struct Instant: Hashable, Comparable, Sendable, CustomStringConvertible {
    /// Nanoseconds since an arbitrary origin. All instants passed to a `RaftServer` must use the same origin.
    @usableFromInline package var nanoseconds: UInt64

    /// Creates the instant that is `nanoseconds` after the clock's origin.
    @inlinable
    package init(nanoseconds: UInt64) { self.nanoseconds = nanoseconds }

    /// The origin of the clock.
    @inlinable
    package static var zero: Instant { Instant(nanoseconds: 0) }

    /// Returns whether `left` is earlier than `right`.
    @inlinable
    package static func < (left: Instant, right: Instant) -> Bool { left.nanoseconds < right.nanoseconds }

    /// Returns the instant that is `duration` after `left`. A negative duration is treated as zero, and the sum
    /// saturates at the largest instant.
    @inlinable
    package static func + (left: Instant, duration: Duration) -> Instant {
        let (sum, overflow) = left.nanoseconds.addingReportingOverflow(duration.wholeNanoseconds)
        return Instant(nanoseconds: overflow ? .max : sum)
    }

    /// The time from `right` to `left`; zero when `left` is earlier.
    @inlinable
    package static func - (left: Instant, right: Instant) -> Duration {
        let difference = left.nanoseconds > right.nanoseconds ? left.nanoseconds - right.nanoseconds : 0
        return .nanoseconds(Int64(clamping: difference))
    }

    /// The number of nanoseconds followed by the unit, for example `1500 ns`.
    @usableFromInline package var description: String { "\(nanoseconds) ns" }
}

extension Duration {
    /// The duration in whole nanoseconds, clamped to the range from zero to `UInt64.max`.
    @inlinable
    package var wholeNanoseconds: UInt64 {
        // Fast path: the attoseconds of a duration of up to 18 seconds fit into 64 bits, which covers nearly all
        // durations. The general case is ten times slower.
        if let short = UInt64(exactly: attoseconds) { return short / 1_000_000_000 }
        let (seconds, attoseconds) = components
        guard seconds >= 0, attoseconds >= 0 else { return 0 }
        let (whole, overflow) = UInt64(seconds).multipliedReportingOverflow(by: 1_000_000_000)
        guard !overflow else { return .max }
        let (sum, carried) = whole.addingReportingOverflow(UInt64(attoseconds) / 1_000_000_000)
        return carried ? .max : sum
    }
}
