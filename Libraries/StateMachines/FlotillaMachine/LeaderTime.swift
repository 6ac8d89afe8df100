/// The time of an entry in a cluster's log, which never decreases from one entry to the next.
///
/// The leader sets it by its wall clock. If the log's time is ahead of that clock, it runs at half speed; it jumps
/// forward only if most nodes of the cluster agree.
public struct LeaderTime: Hashable, Comparable, Sendable {
    /// Nanoseconds since 1970-01-01 00:00 UTC.
    public var nanosecondsSince1970: UInt64
    /// Creates a time from the number of nanoseconds since 1970-01-01 00:00 UTC.
    @inlinable public init(nanosecondsSince1970: UInt64) { self.nanosecondsSince1970 = nanosecondsSince1970 }
    /// Orders by time.
    @inlinable public static func < (left: LeaderTime, right: LeaderTime) -> Bool {
        left.nanosecondsSince1970 < right.nanosecondsSince1970
    }

    /// The time `duration` later. A negative duration counts as zero; the sum stops at the latest time.
    public func advanced(by duration: Duration) -> LeaderTime {
        let (seconds, attoseconds) = duration.components
        let (whole, overflow) = UInt64(max(0, seconds)).multipliedReportingOverflow(by: 1_000_000_000)
        let (span, overflow2) = whole.addingReportingOverflow(UInt64(max(0, attoseconds) / 1_000_000_000))
        let (sum, overflow3) = nanosecondsSince1970.addingReportingOverflow(span)
        return LeaderTime(nanosecondsSince1970: overflow || overflow2 || overflow3 ? .max : sum)
    }
}
