import FlotillaConsensus

/// This node's wall clock, with short-lived jumps filtered out. After the system clock jumps, the previous time is
/// extrapolated until the new time has persisted for `timeout`.
struct WallClock {
    /// How long the system clock must keep its new time after a jump before the new time is accepted.
    static let timeout = Duration.seconds(10)
    /// The start of 2026 in nanoseconds since 1970. Any earlier time must be wrong, because this code was written
    /// later.
    private static let earliest: UInt64 = 1_767_225_600_000_000_000

    private let start: Instant
    private var believed: ClockReading
    /// The latest reading after a jump that is not accepted yet, and the instant of the most recent jump. `nil` while
    /// the system clock is trusted.
    private var doubted: (reading: ClockReading, since: Instant)?
    /// A time that is known to be in the past. A system clock that shows an earlier time has probably not been set
    /// since the host booted.
    private var past = WallClock.earliest

    init(_ time: UInt64, at now: Instant) {
        start = now
        believed = ClockReading(time, at: now)
    }

    /// Returns the accepted wall-clock time at `now`, in nanoseconds since 1970.
    func time(at now: Instant) -> UInt64 { believed.expected(at: now) }

    /// Records that `time` is in the past, because it is the timestamp of an entry in one of this node's logs.
    mutating func note(past time: UInt64) { past = max(past, time) }

    /// Records a reading of the system clock.
    ///
    /// - Returns: how far the system clock has jumped since the last call (negative for a backward jump), or `nil` if
    ///   it has not jumped.
    mutating func update(to time: UInt64, at now: Instant) -> Duration? {
        guard doubted == nil, believed.agrees(with: time, at: now) else { return judge(ClockReading(time, at: now)) }
        believed = ClockReading(time, at: now)
        return nil
    }

    private mutating func judge(_ seen: ClockReading) -> Duration? {
        let now = seen.instant
        let last = doubted?.reading ?? believed
        let hasJumped = !last.agrees(with: seen.time, at: now)
        let since = hasJumped ? now : doubted?.since ?? now
        if isSet(by: seen) || believed.agrees(with: seen.time, at: now) || now - since >= Self.timeout {
            believed = seen
            doubted = nil
        } else {
            doubted = (seen, since)
        }
        // The conversions cannot trap, because the times of readings fit into 63 bits.
        return hasJumped ? .nanoseconds(Int64(seen.time) - Int64(last.expected(at: now))) : nil
    }

    /// Returns whether a jump looks like a correction of the system clock, in which case the new time is accepted
    /// immediately.
    ///
    /// A forward jump is a correction if it crosses a time that is known to be past: `earliest` or `past`. Both are
    /// checked, because `past` comes from a log whose timestamps may themselves be too late.
    ///
    /// A backward jump is a correction if it occurs shortly after the node started, because the initial reading is just
    /// as unconfirmed. The earlier time is the safer choice, because a log clock that is behind can be corrected
    /// immediately.
    private func isSet(by seen: ClockReading) -> Bool {
        let time = believed.expected(at: seen.instant)
        if seen.time < time { return seen.instant - start < Self.timeout }
        return [Self.earliest, past].contains { time < $0 && $0 <= seen.time }
    }
}
