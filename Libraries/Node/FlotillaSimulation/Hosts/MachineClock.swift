import FlotillaConsensus

/// The clocks of one simulated host: a monotonic clock that may run too fast or too slowly, and a wall clock that may
/// also jump.
package struct MachineClock {
    /// The speed of the clock in thousandths of the correct speed, so 1,000 means no drift.
    package private(set) var rate: UInt64 = 1_000
    private var origin: UInt64 = 0
    private var base: UInt64
    private let first: UInt64
    /// The error of the wall clock, in nanoseconds.
    package var wallOffset: Int64 = 0 { didSet { highestOffset = max(highestOffset, wallOffset) } }
    private var highestOffset: Int64 = 0

    /// The wall-clock time at which every simulation starts (mid-November 2026), in nanoseconds since 1970.
    private static let beginning: UInt64 = 1_794_700_000_000_000_000

    /// Creates an accurate clock whose monotonic time is `base` at the start of the simulation.
    package init(base: UInt64) {
        self.base = base
        first = base
    }

    /// Returns the monotonic clock's reading at the scheduler time `time`.
    package func monotonic(at time: UInt64) -> Instant {
        Instant(nanoseconds: base + (time - origin) * rate / 1_000)
    }

    /// Returns the earliest scheduler time, not before `now`, at which the monotonic clock reads `instant` or later.
    package func time(of instant: Instant, now: UInt64) -> UInt64 {
        guard instant.nanoseconds > base else { return now }
        let (product, overflow) = (instant.nanoseconds - base).multipliedReportingOverflow(by: 1_000)
        guard !overflow else { return .max }
        return max(now, origin + (product + rate - 1) / rate)
    }

    /// Returns the wall clock's reading at the scheduler time `time`, in nanoseconds since 1970.
    package func wall(at time: UInt64) -> UInt64 { wall(at: time, off: wallOffset) }

    /// Returns an upper bound on the wall clock's readings up to the scheduler time `time`. The bound may be too high
    /// if the clock was set back.
    package func highestWall(until time: UInt64) -> UInt64 { wall(at: time, off: highestOffset) }

    private func wall(at time: UInt64, off offset: Int64) -> UInt64 {
        UInt64(Int64(Self.beginning + (monotonic(at: time).nanoseconds - first)) + offset)
    }

    /// Moves both clocks ahead, as if that much time had passed.
    package mutating func skip(_ nanoseconds: UInt64) { base += nanoseconds }

    /// Changes the rate from `time` on.
    package mutating func setRate(_ newRate: UInt64, at time: UInt64) {
        base = monotonic(at: time).nanoseconds
        origin = time
        rate = newRate
    }
}
