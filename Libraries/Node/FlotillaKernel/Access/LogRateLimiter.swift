import FlotillaConsensus

/// Limits the lines per second that rejected connections and requests add to the node's log output.
package struct LogRateLimiter {
    /// How many lines there are in a second.
    private static let linesPerSecond = 10

    /// How often something has happened, logged or not.
    package private(set) var count: UInt64 = 0
    private var second = Instant(nanoseconds: 0)
    private var inSecond = 0

    package init() {}

    /// Counts one more.
    ///
    /// - Returns: whether it belongs in the log.
    package mutating func add(at now: Instant) -> Bool {
        if second + .seconds(1) <= now, inSecond <= Self.linesPerSecond { (second, inSecond) = (now, 0) }
        count += 1
        inSecond += 1
        return inSecond <= Self.linesPerSecond
    }

    /// How many were not logged until now. Nothing more is logged before this was called.
    package mutating func resetUnloggedCount(at now: Instant) -> Int {
        guard inSecond > Self.linesPerSecond, second + .seconds(1) <= now else { return 0 }
        defer { inSecond = 0 }
        return inSecond - Self.linesPerSecond
    }
}
