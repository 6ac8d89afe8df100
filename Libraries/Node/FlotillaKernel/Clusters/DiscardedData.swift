import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// What is still to be done with the data of deleted servers, and when.
struct DiscardedData {
    private static let interval = Duration.seconds(60)

    /// What deleted servers had in memory, until their files are moved away.
    private var orders: [ServerUID: DiscardOrder] = [:]
    private var failedRemovals: [ServerUID] = []
    private var nextTidying: Instant

    /// The first tidying waits too, since the start of a node keeps its disk busy.
    init(now: Instant) { nextTidying = now + Self.interval }

    mutating func retain(_ order: DiscardOrder, of server: ServerUID) { orders[server] = order }
    mutating func removeOrder(for server: ServerUID) -> DiscardOrder? { orders.removeValue(forKey: server) }
    mutating func removalFailed(of server: ServerUID) { failedRemovals.append(server) }
    mutating func tidy(by time: Instant) { nextTidying = min(nextTidying, time) }

    /// The servers whose removal is to be tried again; `nil` if it is not time to tidy.
    mutating func beginTidyingIfDue(at now: Instant) -> [ServerUID]? {
        guard nextTidying <= now else { return nil }
        defer { (nextTidying, failedRemovals) = (now + Self.interval, []) }
        return failedRemovals
    }
}
