import NIOCore

/// Exponential backoff with jitter. The random delays keep clients that failed at the same time from retrying at the
/// same time.
struct BackOff {
    private let minimum: Int64
    private let maximum: Int64
    private var bound: Int64

    /// Creates a backoff whose upper bound starts at `minimum` and doubles up to `maximum`.
    init(minimum: TimeAmount, maximum: TimeAmount) {
        self.minimum = max(1, minimum.nanoseconds)
        self.maximum = max(self.minimum, maximum.nanoseconds)
        bound = self.minimum
    }

    /// Returns a random delay between half of the minimum and the current upper bound, and doubles the bound.
    mutating func next() -> TimeAmount {
        let pause = Int64.random(in: min(minimum / 2, bound)...bound)
        bound = bound > maximum / 2 ? maximum : bound * 2
        return .nanoseconds(pause)
    }

    /// Resets the upper bound to the minimum. Call this method after a success.
    mutating func reset() { bound = minimum }
}
