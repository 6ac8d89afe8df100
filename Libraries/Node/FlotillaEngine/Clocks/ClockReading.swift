import FlotillaConsensus
import FlotillaWire

/// The time that a wall clock showed at a given instant. Later values are extrapolated by assuming that the wall clock
/// advances at the rate of this node's monotonic clock.
struct ClockReading: Equatable {
    /// The largest difference, in nanoseconds, at which two clocks are considered to agree.
    static let tolerance: UInt64 = 1_000_000_000

    /// The wall-clock time in nanoseconds since 1970, capped at `Limits.entryTime`.
    let time: UInt64
    /// The instant on the monotonic clock at which the wall clock showed `time`.
    let instant: Instant

    init(_ time: UInt64, at instant: Instant) {
        self.time = min(time, Limits.entryTime)
        self.instant = instant
    }

    /// Returns the extrapolated wall-clock time at the later instant `now`.
    func expected(at now: Instant) -> UInt64 {
        let elapsed = now > instant ? now.nanoseconds - instant.nanoseconds : 0
        let (sum, isBeyond) = time.addingReportingOverflow(elapsed)
        return isBeyond ? Limits.entryTime : min(sum, Limits.entryTime)
    }

    /// Returns whether the extrapolated time at `now` is within `tolerance` of the wall-clock time `other`.
    func agrees(with other: UInt64, at now: Instant) -> Bool {
        let expected = expected(at: now)
        return max(expected, other) - min(expected, other) <= Self.tolerance
    }
}
