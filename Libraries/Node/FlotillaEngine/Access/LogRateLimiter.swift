import FlotillaConsensus

/// Limits the lines per second that rejected connections and requests add to the node's log output.
package struct LogRateLimiter {
    /// The maximum number of lines that are logged per second.
    private static let linesPerSecond = 10

    /// The total number of events, including the events that were not logged.
    package private(set) var count: UInt64 = 0
    private var second = Instant(nanoseconds: 0)
    private var inSecond = 0

    package init() {}

    /// Counts an event.
    ///
    /// - Returns: whether the event is within the rate limit and should be logged.
    package mutating func add(at now: Instant) -> Bool {
        if second + .seconds(1) <= now, inSecond <= Self.linesPerSecond { (second, inSecond) = (now, 0) }
        count += 1
        inSecond += 1
        return inSecond <= Self.linesPerSecond
    }

    /// Returns the number of suppressed events and resets that number, or returns 0 if the current one-second window
    /// has not ended. Once events were suppressed, logging resumes only after this reset.
    package mutating func resetUnloggedCount(at now: Instant) -> Int {
        guard inSecond > Self.linesPerSecond, second + .seconds(1) <= now else { return 0 }
        defer { inSecond = 0 }
        return inSecond - Self.linesPerSecond
    }
}
