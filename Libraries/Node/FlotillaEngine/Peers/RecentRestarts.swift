import FlotillaConsensus
import FlotillaWire

/// Counts how often another node has restarted in the last ten minutes.
package struct RecentRestarts {
    private static let window = Duration.seconds(600)
    /// The highest count, which limits the memory for a node that restarts very often.
    private static let limit = 16

    private var times: [Instant] = []
    /// The incarnation with which the node last connected to this process.
    private var last: Incarnation?

    /// Records that the node has connected. Restarts before its first connection to this process are not counted,
    /// because their times are unknown.
    mutating func connected(as incarnation: Incarnation, at now: Instant) {
        if let last, last < incarnation { times = times.suffix(Self.limit - 1) + [now] }
        last = incarnation
    }

    package func count(at now: Instant) -> Int { times.count { now - $0 < Self.window } }
}
