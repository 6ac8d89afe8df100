import FlotillaConsensus

/// Measures how fast a member's state machine applies entries, in order to size the batches of entries and to detect
/// slow state machines.
///
/// All state machines of a node share one thread, so each runs for about a millisecond at a time while its remaining
/// entries wait.
struct ApplyPace {
    /// The time after which a state machine receives no more entries in the current event loop turn.
    static let turnNanoseconds: UInt64 = 1_000_000
    /// The length of a measurement period, in nanoseconds. A state machine is slow if it runs for a tenth of the period
    /// and averages at least `slowEntryNanoseconds` per entry.
    private static let periodLength: UInt64 = 10_000_000_000
    private static let slowEntryNanoseconds: UInt64 = 100_000
    /// The maximum duration that is recorded for one call of a built-in state machine. A longer call most likely
    /// includes a pause of the process.
    private static let longestProvenCall: UInt64 = 100_000_000

    /// The number of entries that the state machine receives in its next call. Starts at 1, and at most doubles with
    /// each call.
    private(set) var entriesPerCall = 1
    /// The number of consecutive single-entry calls that were not timed.
    private var untimed: UInt8 = 0
    /// The average time per entry in the last timed call. Also used as the estimate for entries that are not timed.
    private(set) var entryNanoseconds: UInt32 = 0
    private var periodStart: Instant?
    private var periodNanoseconds: UInt64 = 0
    private var periodEntries: UInt64 = 0
    /// The average time per entry in the last measurement period if the state machine was slow in that period, or
    /// otherwise 0.
    private var slowAverage: UInt64 = 0

    /// Whether recent entries took so long that fewer than 32 entries are applied per call.
    var isSlowNow: Bool { entriesPerCall < 32 }

    /// Returns whether the next single entry should be applied without timing it. Reading the clock adds about 20% to
    /// the cost of a fast entry, so a fast state machine is timed for only one entry in eight.
    mutating func skipsTiming() -> Bool {
        untimed = isSlowNow ? 0 : (untimed + 1) % 8
        return untimed > 0
    }

    /// Returns whether a call of the state machine took at least 20 ms, and at least 20 times as long per entry as the
    /// previous call.
    func isStall(entries: Int, nanoseconds: UInt64) -> Bool {
        nanoseconds >= max(20 * Self.turnNanoseconds, 20 * UInt64(entries) * UInt64(entryNanoseconds))
    }

    /// Records the duration of one call of the state machine, and adjusts `entriesPerCall`.
    ///
    /// - Parameter isProven: whether the state machine is built in. An application's state machine may become slow at
    ///   any time, so it receives fewer entries per call.
    mutating func note(entries: Int, nanoseconds: UInt64, isProven: Bool) {
        let fitting = Int(clamping: Self.turnNanoseconds * UInt64(entries) / max(nanoseconds, 1))
        entriesPerCall = max(1, min(fitting, 2 * entriesPerCall, isProven ? 8_192 : 64))
        entryNanoseconds = UInt32(clamping: nanoseconds / UInt64(max(entries, 1)))
        periodNanoseconds += isProven ? min(nanoseconds, Self.longestProvenCall) : nanoseconds
        periodEntries += UInt64(entries)
    }

    /// Starts a new measurement period if the current period has elapsed.
    ///
    /// - Returns: the average time per entry in nanoseconds if the state machine has just become slow, or otherwise
    ///   `nil`.
    mutating func endPeriodIfDue(at now: Instant) -> UInt64? {
        let start = periodStart ?? now
        periodStart = start
        guard now.nanoseconds - start.nanoseconds >= Self.periodLength else { return nil }
        let wasSlow = slowAverage(at: now) != nil
        let average = periodNanoseconds / max(periodEntries, 1)
        let isSlow = average >= Self.slowEntryNanoseconds && periodNanoseconds >= (now - start).wholeNanoseconds / 10
        (periodStart, periodNanoseconds, periodEntries, slowAverage) = (now, 0, 0, isSlow ? average : 0)
        return isSlow && !wasSlow ? average : nil
    }

    /// Returns the average time per entry in nanoseconds if the state machine was slow in a recent measurement period,
    /// or otherwise `nil`.
    func slowAverage(at now: Instant) -> UInt64? {
        guard slowAverage > 0, let periodStart, now.nanoseconds < periodStart.nanoseconds + 2 * Self.periodLength else {
            return nil
        }
        return slowAverage
    }
}
