import FlotillaConsensus
import FlotillaWire

/// Decides whether commands fit into the free memory and disk space that nodes have reported.
///
/// Reports are slightly out of date, and reflect only applied entries. The commands that this node's leaders have
/// accepted recently are therefore subtracted from the reported capacity. Their size is multiplied by the number of
/// running nodes (at most five), because leaders on other nodes consume the same capacity.
struct GrowthGate {
    enum Verdict {
        case fits
        /// The commands do not fit now, but may fit soon, so the client should retry.
        case later
        case noRoom
    }

    /// How long the node expects deleted data to remain in memory. A tree takes up to six seconds to free deleted data.
    private static let freeingTime = Duration.seconds(8)

    /// The smallest amount of free memory or disk space that any running node has reported.
    private var leastFreeBytes = Int.max
    private var recentBytes = 0
    private var weight = 1
    /// The recent peak size of this node's state machines without their history, and the last time at which that size
    /// was measured.
    private var mostData = (bytes: 0, at: Instant(nanoseconds: 0))
    /// Whether any running node has asked trees to drop history, because the node is low on memory or disk space.
    private(set) var isHistoryUnwanted = false

    private var spentBytes: Int { recentBytes &* weight }

    /// Returns whether adding `bytes` might exceed the capacity of some node, in which case the caller must check each
    /// voter with `verdict(adding:to:in:)`.
    func isNearLimit(adding bytes: Int) -> Bool { spentBytes &+ bytes > leastFreeBytes }

    mutating func charge(_ bytes: Int) { recentBytes &+= bytes }

    /// Returns whether unapplied entries of this total size could exceed the capacity of some node. A short entry can
    /// grow the state by up to four times its length.
    func mayBeExceeded(byEntries bytes: Int) -> Bool { recentBytes > 0 && 4 * bytes * weight > leastFreeBytes }

    /// Begins a new period of accounting for recently accepted commands. Halves the bytes that are subtracted from the
    /// nodes' reported capacity for those commands, but not below `unapplied`. Call `note(_:)` for each running node
    /// afterwards.
    ///
    /// - Parameter data: the memory of this node's state machines, without their history.
    mutating func beginPeriod(unapplied: Int, data: Int, at now: Instant) {
        recentBytes = max(recentBytes / 2, unapplied)
        weight = 0
        leastFreeBytes = .max
        isHistoryUnwanted = false
        if data >= mostData.bytes || now - mostData.at > Self.freeingTime { mostData = (data, now) }
    }

    mutating func note(_ freeCapacity: FreeCapacity) {
        // `weight` counts the running nodes, and multiplies the size of accepted commands to allow for leaders on other
        // nodes. Cap it at five, because in a larger fleet the commands of one node are spread over more followers.
        weight = min(weight + 1, 5)
        leastFreeBytes = min(
            leastFreeBytes, min(freeCapacity.memory?.freeBytes ?? .max, freeCapacity.disk?.freeBytes ?? .max))
        if freeCapacity.memory?.historyBytes ?? 0 > 0 || freeCapacity.disk?.historyBytes ?? 0 > 0 {
            isHistoryUnwanted = true
        }
    }

    /// Returns whether at least `bytes` of data were deleted on this node recently. The capacity reports may not
    /// reflect the deletion yet.
    func expectsCapacity(for bytes: Int, data: Int) -> Bool { mostData.bytes - data >= bytes }

    /// Decides whether a cluster may add `bytes` to one node's memory or disk space. Small clusters may use the
    /// reserve.
    ///
    /// - Parameter size: the amount of that resource that the cluster already uses.
    func verdict(adding bytes: Int, to size: Int, in space: FreeCapacity.Space?) -> Verdict {
        guard let space else { return .fits }
        let free = space.availableBytes(toReach: size + bytes)
        if spentBytes + bytes <= free { return .fits }
        return bytes <= free || space.isFreeing ? .later : .noRoom
    }
}
