import FlotillaConsensus

/// The clock from which a leader takes the timestamps of log entries.
///
/// While the leader's wall clock agrees with the log and with the other wall clocks, the log clock follows the leader's
/// wall clock. When clocks disagree, the log clock advances with the leader's monotonic clock, and only a majority of
/// the wall clocks can correct it. A log clock that is behind jumps forward immediately, and a log clock that is ahead
/// runs at half speed. It therefore never goes backwards and never stops, however wrong a wall clock is.
///
/// Half speed is a compromise. A log clock that is ahead is correct again after twice its error, and meanwhile a
/// duration such as a lease lasts at most twice as long. A lower speed would correct the clock sooner, but leases would
/// take far too long to expire.
package struct LogClock {
    /// The timestamp of the newest entry, in nanoseconds since 1970.
    private(set) var newestEntry: UInt64 = 0
    /// The clock's latest reading, which is never less than `newestEntry`, and is zero before the first entry.
    ///
    /// On a member that received the newest entry from a leader, the reading pairs the entry's timestamp with the
    /// instant of its arrival. The transmission delay can make the clock slightly late, but never early.
    private var reading = ClockReading(0, at: .zero)

    /// The time of the latest reading, in nanoseconds since 1970.
    package var time: UInt64 { reading.time }

    /// Sets the clock to the timestamp of the log's last entry. Called when that entry was received or recovered,
    /// rather than just created by this member.
    mutating func follow(_ time: UInt64, at now: Instant) {
        reading = ClockReading(time, at: now)
        newestEntry = reading.time
    }

    /// Returns the latest reading as the timestamp for a new entry, and records it in `newestEntry`.
    mutating func stamp() -> UInt64 {
        newestEntry = reading.time
        return newestEntry
    }

    /// Returns whether the log clock is within `ClockReading.tolerance` of `wallClock`.
    func agrees(with wallClock: UInt64, at now: Instant) -> Bool { reading.agrees(with: wallClock, at: now) }

    /// Advances the clock to the target `time`. If the clock is ahead of the target, it advances by half of the time
    /// elapsed since the last reading instead.
    mutating func advance(to now: Instant, towards time: UInt64) {
        let elapsed = now > reading.instant ? now.nanoseconds - reading.instant.nanoseconds : 0
        // Round half of the elapsed time up, so that even one nanosecond advances the clock. The sum cannot overflow,
        // because times fit into 63 bits.
        reading = ClockReading(max(time, reading.time + (elapsed - elapsed / 2)), at: now)
    }

    /// Advances the clock when wall clocks disagree, and corrects it only if it is outside the range `majority`. A new
    /// log starts at the lower bound, because a clock that is too early can jump forward as soon as more clocks are
    /// known.
    ///
    /// - Parameter majority: the range of times that a majority of the voters supports.
    mutating func advance(to now: Instant, within majority: ClosedRange<UInt64>) {
        let expected = reading.expected(at: now)
        advance(to: now, towards: min(max(expected, majority.lowerBound), majority.upperBound))
    }
}
