/// Collects the wall-clock times of a cluster's voters at one instant, in order to find the time on which a majority
/// agrees.
struct ClockVotes {
    /// The known wall-clock times of the voters, in nanoseconds since 1970.
    private var times: [UInt64] = []
    private var voters = 0

    /// Discards the previous votes, and starts a new count with the local wall-clock time. Reuses the allocated
    /// storage.
    mutating func begin(with time: UInt64) {
        times.removeAll(keepingCapacity: true)
        voters = 0
        add(time)
    }

    /// Adds a voter and its wall-clock time. `time` is `nil` if the voter's node has not reported its time yet.
    mutating func add(_ time: UInt64?) {
        voters += 1
        if let time { times.append(time) }
    }

    /// Returns the range of times that a majority supports: more than half of the clocks are at or after the lower
    /// bound, and more than half are at or before the upper bound. If too few clocks are known, returns the range of
    /// all known clocks.
    mutating func majority() -> ClosedRange<UInt64> {
        precondition(!times.isEmpty, "nobody has said what a clock shows")
        let majority = min(voters / 2 + 1, times.count)
        times.sort()
        return times[times.count - majority]...times[majority - 1]
    }
}
