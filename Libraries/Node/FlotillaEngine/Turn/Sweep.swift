import FlotillaConsensus

/// Schedules a visit to every member of a node once per second. The visits are spread over the second, so that even
/// thousands of members do not delay incoming requests.
struct Sweep {
    private static let period = Duration.seconds(1)

    /// The time at which the current pass over all slots began.
    private var began: Instant
    /// The slot that is visited next.
    private var next = 0
    /// For each slot, whether its member is idle. The flags are stored in one array, because loading each member to
    /// check a flag would cost more than the visits themselves.
    private var idle: [Bool] = []

    init(now: Instant) { began = now }

    /// Returns whether `slot` is marked idle, so that the periodic visits skip the slot.
    func isIdle(_ slot: Int) -> Bool { slot < idle.count && idle[slot] }

    /// Excludes `slot` from the periodic visits until `markActive` is called. Use this method if the slot's member has
    /// no time-dependent work.
    mutating func markIdle(_ slot: Int) {
        if slot >= idle.count { idle.append(contentsOf: repeatElement(false, count: slot + 1 - idle.count)) }
        idle[slot] = true
    }

    /// Includes `slot` in the periodic visits again.
    mutating func markActive(_ slot: Int) { if slot < idle.count { idle[slot] = false } }

    /// Returns the slots that are due for a visit, including idle slots.
    ///
    /// - Parameter count: The number of slots in the `ServerTable`. The number may increase between calls, but must not
    ///   decrease.
    mutating func advance(to now: Instant, of count: Int) -> Range<Int> {
        let elapsed = now - began
        guard elapsed < Self.period else {
            defer {
                began = now
                next = 0
            }
            return next..<count
        }
        // The multiplication cannot overflow, because a table has at most a few million slots.
        let end = count * Int(elapsed.wholeNanoseconds) / Int(Self.period.wholeNanoseconds)
        defer { next = max(next, end) }
        return next..<max(next, end)
    }
}
