import FlotillaConsensus
import FlotillaWire

/// Counts the commands that this node's leaders have rejected for lack of memory or disk space, and remembers how much
/// each cluster has recently asked for. A health check cannot know the size of a cluster's commands otherwise.
struct GrowthRefusals {
    enum Resource { case memory, disk }

    private static let retention = Duration.seconds(60)

    private var latest: [ServerUID: (bytes: Int, at: Instant)] = [:]
    private var memoryCount: UInt64 = 0
    private var diskCount: UInt64 = 0

    /// Records one rejected command.
    ///
    /// - Parameter bytes: The total size of the commands that arrived together with the command.
    mutating func record(bytes: Int, for leader: ServerUID, lacking resource: Resource, at now: Instant) {
        latest[leader] = (bytes, now)
        if resource == .memory { memoryCount += 1 } else { diskCount += 1 }
    }

    mutating func expire(at now: Instant) {
        if !latest.isEmpty { latest = latest.filter { now - $0.value.at < Self.retention } }
    }

    /// Returns the size of the commands that a leader has rejected last, or `nil` if it has not rejected any recently.
    func bytes(for leader: ServerUID) -> Int? { latest[leader]?.bytes }

    var values: [NamedValue] {
        [NamedValue("memory_refusals_total", memoryCount), NamedValue("disk_refusals_total", diskCount)]
    }
}
