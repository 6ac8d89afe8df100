/// The timestamp of an entry in a cluster's Raft log, which never decreases from one entry to the next.
///
/// The leader takes the timestamp from its wall clock. If the log's time is ahead of that clock, the log's time
/// advances at half speed. The log's time jumps forward only if the clocks of most of the cluster's nodes agree.
public struct LeaderTime: Hashable, Comparable, Sendable {
    /// Nanoseconds since 1970-01-01 00:00 UTC.
    public var nanosecondsSince1970: UInt64
    /// Creates a time from the number of nanoseconds since 1970-01-01 00:00 UTC.
    @inlinable public init(nanosecondsSince1970: UInt64) { self.nanosecondsSince1970 = nanosecondsSince1970 }
    /// Returns whether `left` is earlier than `right`.
    @inlinable public static func < (left: LeaderTime, right: LeaderTime) -> Bool {
        left.nanosecondsSince1970 < right.nanosecondsSince1970
    }

    /// Returns the time that is `duration` later. A negative duration is treated as zero, and the sum is clamped to the
    /// latest representable time.
    public func advanced(by duration: Duration) -> LeaderTime {
        let (seconds, attoseconds) = duration.components
        let (whole, overflow) = UInt64(max(0, seconds)).multipliedReportingOverflow(by: 1_000_000_000)
        let (span, overflow2) = whole.addingReportingOverflow(UInt64(max(0, attoseconds) / 1_000_000_000))
        let (sum, overflow3) = nanosecondsSince1970.addingReportingOverflow(span)
        return LeaderTime(nanosecondsSince1970: overflow || overflow2 || overflow3 ? .max : sum)
    }
}
