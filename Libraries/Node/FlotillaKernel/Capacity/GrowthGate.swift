import FlotillaConsensus
import FlotillaWire

/// Decides whether commands fit into the room that nodes have reported.
///
/// A report is a moment old, and shows only what is applied. So the commands that this node's leaders have taken since count
/// as growth. They count several times, because the leaders on other nodes spend the same room.
struct GrowthGate {
    enum Verdict {
        case fits
        /// There may be room in a moment.
        case later
        case noRoom
    }

    /// A tree takes up to six seconds to free what is deleted.
    private static let freeingTime = Duration.seconds(8)

    /// The least room of any node that is up.
    private var leastFreeBytes = Int.max
    private var recentBytes = 0
    private var weight = 1
    /// The most data that this node has held lately, and when it last did.
    private var mostData = (bytes: 0, at: Instant(nanoseconds: 0))
    /// Whether any node that is up asks for history to be dropped.
    private(set) var isHistoryUnwanted = false

    private var spentBytes: Int { recentBytes &* weight }

    /// Whether commands need a closer look.
    func isNearLimit(adding bytes: Int) -> Bool { spentBytes &+ bytes > leastFreeBytes }

    mutating func charge(_ bytes: Int) { recentBytes &+= bytes }

    /// Whether the entries that are not applied yet could matter. A short entry adds up to four times its length.
    func mayBeExceeded(byEntries bytes: Int) -> Bool { recentBytes > 0 && 4 * bytes * weight > leastFreeBytes }

    /// Begins a period, in which applied commands count half as much as in the last. Call `note` for each node afterwards.
    ///
    /// - Parameter data: the memory of this node's states without their history.
    mutating func beginPeriod(unapplied: Int, data: Int, at now: Instant) {
        recentBytes = max(recentBytes / 2, unapplied)
        weight = 0
        leastFreeBytes = .max
        isHistoryUnwanted = false
        if data >= mostData.bytes || now - mostData.at > Self.freeingTime { mostData = (data, now) }
    }

    mutating func note(_ freeCapacity: FreeCapacity) {
        // In a larger fleet, the commands of a node are spread over more followers.
        weight = min(weight + 1, 5)
        leastFreeBytes = min(
            leastFreeBytes, min(freeCapacity.memory?.freeBytes ?? .max, freeCapacity.disk?.freeBytes ?? .max))
        if freeCapacity.memory?.historyBytes ?? 0 > 0 || freeCapacity.disk?.historyBytes ?? 0 > 0 {
            isHistoryUnwanted = true
        }
    }

    /// Whether so many bytes were deleted a moment ago. The reports may not show that yet.
    func expectsCapacity(for bytes: Int, data: Int) -> Bool { mostData.bytes - data >= bytes }

    /// - Parameter size: what the cluster has in that space already.
    func verdict(adding bytes: Int, to size: Int, in space: FreeCapacity.Space?) -> Verdict {
        guard let space else { return .fits }
        let free = size + bytes <= space.smallBytes ? space.bytesWithReserve : space.freeBytes
        if spentBytes + bytes <= free { return .fits }
        return bytes <= free || space.isFreeing ? .later : .noRoom
    }
}
