import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// Tracks the pending cleanup of deleted members' data, and schedules the periodic cleanup job.
struct DiscardedData {
    private static let interval = Duration.seconds(60)

    /// For each deleted member, the in-memory data that must be saved when the member's files are moved aside for
    /// retention.
    private var orders: [ServerUID: DiscardOrder] = [:]
    private var failedRemovals: [ServerUID] = []
    private var nextTidying: Instant

    /// Schedules the first cleanup one interval after `now`, because the disk is busy while the node starts.
    init(now: Instant) { nextTidying = now + Self.interval }

    mutating func retain(_ order: DiscardOrder, of server: ServerUID) { orders[server] = order }
    mutating func removeOrder(for server: ServerUID) -> DiscardOrder? { orders.removeValue(forKey: server) }
    mutating func removalFailed(of server: ServerUID) { failedRemovals.append(server) }
    mutating func tidy(by time: Instant) { nextTidying = min(nextTidying, time) }

    /// If the periodic cleanup is due, schedules the next cleanup and returns the members whose file removal must be
    /// retried. Otherwise returns `nil`.
    mutating func beginTidyingIfDue(at now: Instant) -> [ServerUID]? {
        guard nextTidying <= now else { return nil }
        defer { (nextTidying, failedRemovals) = (now + Self.interval, []) }
        return failedRemovals
    }
}
