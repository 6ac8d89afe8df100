import FlotillaConsensus

/// How fast a server's machine applies entries. It decides how many the machine gets at once, and whether it is slow.
///
/// All machines of a node share one thread. So each gets about a millisecond at a time, and its other entries wait.
struct ApplyPace {
    /// After this time a machine gets no more entries in a turn.
    static let turnNanoseconds: UInt64 = 1_000_000
    /// A machine is slow if it takes a tenth of such a period, and `slowEntryNanoseconds` for an entry on average.
    private static let periodLength: UInt64 = 10_000_000_000
    private static let slowEntryNanoseconds: UInt64 = 100_000
    /// The most time that one call of a built-in machine counts for. A longer call most likely includes a pause of the
    /// process.
    private static let longestProvenCall: UInt64 = 100_000_000

    /// How many entries the machine gets in its next call. It begins low, and at most doubles with each call.
    private(set) var entriesPerCall = 1
    /// How many single entries in a row were not timed.
    private var untimed: UInt8 = 0
    /// The average time of an entry in the last call. Entries that are not timed count as this.
    private(set) var entryNanoseconds: UInt32 = 0
    private var periodStart: Instant?
    private var periodNanoseconds: UInt64 = 0
    private var periodEntries: UInt64 = 0
    /// The average time of an entry in the last period; 0 unless the machine was slow.
    private var slowAverage: UInt64 = 0

    /// Whether the entries of the last calls have taken so long that few fit into a turn.
    var isSlowNow: Bool { entriesPerCall < 32 }

    /// Whether to apply a single entry without timing it. Reading the clock takes a fifth as long as a quick entry, so
    /// a quick machine is timed for one in eight.
    mutating func skipsTiming() -> Bool {
        untimed = isSlowNow ? 0 : (untimed + 1) % 8
        return untimed > 0
    }

    /// Whether a call has taken long, and far longer than the one before.
    func isStall(entries: Int, nanoseconds: UInt64) -> Bool {
        nanoseconds >= max(20 * Self.turnNanoseconds, 20 * UInt64(entries) * UInt64(entryNanoseconds))
    }

    /// Notes how long a call of the machine has taken.
    ///
    /// - Parameter isProven: whether the machine is one that ships. Any other may become slow at any time, so its calls
    ///   stay short.
    mutating func note(entries: Int, nanoseconds: UInt64, isProven: Bool) {
        let fitting = Int(clamping: Self.turnNanoseconds * UInt64(entries) / max(nanoseconds, 1))
        entriesPerCall = max(1, min(fitting, 2 * entriesPerCall, isProven ? 8_192 : 64))
        entryNanoseconds = UInt32(clamping: nanoseconds / UInt64(max(entries, 1)))
        periodNanoseconds += isProven ? min(nanoseconds, Self.longestProvenCall) : nanoseconds
        periodEntries += UInt64(entries)
    }

    /// Ends the period if it is over.
    ///
    /// - Returns: the average time of an entry in nanoseconds, if the machine has become slow in it.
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

    /// The average time of an entry in nanoseconds; `nil` unless the machine was slow a moment ago.
    func slowAverage(at now: Instant) -> UInt64? {
        guard slowAverage > 0, let periodStart, now.nanoseconds < periodStart.nanoseconds + 2 * Self.periodLength else {
            return nil
        }
        return slowAverage
    }
}
