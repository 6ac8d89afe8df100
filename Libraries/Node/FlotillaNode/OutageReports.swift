import FlotillaWire

/// Decides when to log that another node is unreachable: after a few seconds of failed connection attempts, and then
/// once a minute.
///
/// A lost connection and a node's return are logged immediately, and do not go through this type.
struct OutageReports {
    /// The delay before the first report, because nodes that are started together do not come up at the same moment.
    static let timeout = Duration.seconds(5)
    static let interval = Duration.seconds(60)

    private struct Outage {
        var since: ContinuousClock.Instant
        var nextReport: ContinuousClock.Instant
    }

    private var outages: [NodeName: Outage] = [:]
    /// The nodes that are up. Failed attempts to connect to these nodes are not reported, because a node can be up
    /// through a connection that it has opened itself.
    private var up: Set<NodeName> = []

    /// Records a failed attempt to connect to a node.
    ///
    /// - Returns: How long the attempts have been failing if the outage should be logged now, and otherwise `nil`.
    mutating func connectFailed(to name: NodeName, at now: ContinuousClock.Instant) -> Duration? {
        guard !up.contains(name) else { return nil }
        guard var outage = outages[name] else {
            outages[name] = Outage(since: now, nextReport: now + Self.timeout)
            return nil
        }
        guard now >= outage.nextReport else { return nil }
        outage.nextReport = now + Self.interval
        outages[name] = outage
        return now - outage.since
    }

    mutating func isUp(_ name: NodeName) {
        up.insert(name)
        outages[name] = nil
    }

    mutating func isDown(_ name: NodeName) { up.remove(name) }
}
