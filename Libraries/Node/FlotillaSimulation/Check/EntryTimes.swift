/// Checks that the timestamps of a cluster's entries stay near the true time, whatever any single clock shows.
struct EntryTimes {
    /// An allowance for clocks that run fast for a while, and for messages in flight.
    private static let slack: UInt64 = 60_000_000_000

    /// The highest entry timestamp so far, and the simulated time at which the checker first saw it.
    private var latest: (time: UInt64, seen: UInt64)?

    /// Records and checks an entry's timestamp. The timestamp must either be plausible given the highest earlier
    /// timestamp and the time elapsed since, or have been reached by at least two hosts' clocks. The first timestamp is
    /// always accepted.
    ///
    /// - Parameter limit: Returns the latest time that at least two clocks have reached, or `nil` if a single clock may
    ///   determine the time.
    mutating func note(_ time: UInt64, at now: UInt64, limit: () -> UInt64?) throws(Violation) {
        if let latest {
            guard time > latest.time else { return }
            // Allow three times the elapsed time: a simulated monotonic clock runs at up to double speed, and log
            // timestamps can advance 10% faster than that clock.
            let expected = latest.time + 3 * (now - latest.seen) + Self.slack
            if time > expected, let limit = limit(), time > limit + Self.slack {
                throw Violation(
                    .entryTime,
                    "an entry is \((time - latest.time) / 1_000_000_000) s later than any before, and "
                        + "\((time - limit) / 1_000_000_000) s later than all clocks but one")
            }
        }
        latest = (time, now)
    }
}
