import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// Tracks the pending cleanup of deleted members' data, and schedules the periodic cleanup job.
struct DiscardedData {
    private static let interval = Duration.seconds(60)
    private static let countingTime = Duration.seconds(3_600)

    /// For each deleted member, the in-memory data that must be saved when the member's files are moved aside for
    /// retention.
    private var orders: [ServerUID: DiscardOrder] = [:]
    private var failedRemovals: [ServerUID] = []
    private var nextTidying: Instant
    /// The sizes of the members whose files are about to be moved aside, and the total size of the files that were
    /// moved. Both are forgotten at `countedUntil`, because an operator may delete the files.
    private var sizes: [ServerID: Int] = [:]
    private var countedUntil = Instant(nanoseconds: 0)
    /// The disk space of recently deleted members, which counts as free because the node erases the files on demand.
    private(set) var reclaimableBytes = 0
    private var wasNeeded = false

    /// Schedules the first cleanup one interval after `now`, because the disk is busy while the node starts.
    init(now: Instant) { nextTidying = now + Self.interval }

    mutating func retain(_ order: DiscardOrder, of server: ServerUID) { orders[server] = order }
    mutating func removeOrder(for server: ServerUID) -> DiscardOrder? { orders.removeValue(forKey: server) }
    mutating func removalFailed(of server: ServerUID) { failedRemovals.append(server) }
    mutating func tidy(by time: Instant) { nextTidying = min(nextTidying, time) }

    mutating func noteSize(_ bytes: Int, of member: ServerID, at now: Instant) {
        (sizes[member], countedUntil) = (bytes, now + Self.countingTime)
    }

    mutating func noteRemoval(of member: ServerID, isKept: Bool) {
        if let bytes = sizes.removeValue(forKey: member), isKept { reclaimableBytes += bytes }
    }

    /// Schedules a cleanup at once if the node has begun to need the disk space of the retained files.
    mutating func update(isNeeded: Bool, at now: Instant) {
        if isNeeded, !wasNeeded || reclaimableBytes > 0 { tidy(by: now) }
        if isNeeded || countedUntil <= now { reclaimableBytes = 0 }
        if countedUntil <= now, !sizes.isEmpty { sizes = [:] }
        wasNeeded = isNeeded
    }

    /// If the periodic cleanup is due, schedules the next cleanup and returns the members whose file removal must be
    /// retried. Otherwise returns `nil`.
    mutating func beginTidyingIfDue(at now: Instant) -> [ServerUID]? {
        guard nextTidying <= now else { return nil }
        defer { (nextTidying, failedRemovals) = (now + Self.interval, []) }
        return failedRemovals
    }
}
