import NIOCore

/// A schedule that starts operations at a steady rate.
struct BenchPace: Sendable {
    private let rate: Double
    private var began = NIODeadline.distantFuture
    private var taken = 0

    /// Creates a schedule with `rate` operations per second.
    init(rate: Double) { self.rate = rate }

    /// Starts the schedule. The first operation is due immediately.
    mutating func begin(at now: NIODeadline) { began = now }

    /// Returns the next time after `now` at which an operation becomes due.
    func next(after now: NIODeadline) -> NIODeadline { time(of: taken + due(by: now)) }

    private func time(of number: Int) -> NIODeadline { began + .nanoseconds(Int64(Double(number) / rate * 1e9)) }

    /// Returns the number of operations that are due but have not been started.
    func due(by now: NIODeadline) -> Int {
        guard now >= began else { return 0 }
        return max(0, Int(Double((now - began).nanoseconds) * rate / 1e9) + 1 - taken)
    }

    /// Advances the schedule by one operation, and returns the time at which that operation is due.
    mutating func advance() -> NIODeadline {
        defer { taken += 1 }
        return time(of: taken)
    }
}
