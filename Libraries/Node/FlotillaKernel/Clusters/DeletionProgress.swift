import FlotillaConsensus
import FlotillaWire

/// Which ends of clusters another node was told of, and which of them it has confirmed. Ends go by their numbers in
/// `Tombstones`.
struct DeletionProgress {
    /// How long the node has to confirm an end before it is told again.
    private static let patience = Duration.seconds(30)
    /// The most ends that wait for a confirmation.
    private static let openMax = 8 * Limits.clustersPerPage

    /// The number of the first end that the node was not told of.
    private(set) var next: UInt64 = 0
    /// The ends that the node was told of and has not confirmed, and when it is told again.
    private var open: [ClusterID: (number: UInt64, again: Instant)] = [:]

    /// The node has confirmed all ends with lower numbers: it has nothing of those clusters.
    var heard: UInt64 { min(open.values.lazy.map(\.number).min() ?? next, next) }

    /// Whether the node was told of a cluster's end and has not confirmed it.
    func isAwaited(for cluster: ClusterID) -> Bool { open[cluster] != nil }

    /// The node has confirmed that it has nothing of a cluster any more.
    mutating func acknowledge(_ cluster: ClusterID) { open[cluster] = nil }

    /// The clusters whose ends the node is to be told of now. They count as told.
    mutating func markDueAsSent(from tombstones: Tombstones, at now: Instant) -> [ClusterID] {
        var due = open.filter { $0.value.again <= now }.sorted { $0.value.number < $1.value.number }.map(\.key)
        while open.count < Self.openMax, let (number, cluster) = tombstones.cluster(from: next) {
            next = number + 1
            guard tombstones.end(of: cluster) != nil else { continue }
            open[cluster] = (number, now)
            due.append(cluster)
        }
        for cluster in due {
            // This node may have forgotten the end since.
            if tombstones.end(of: cluster) != nil {
                open[cluster]?.again = now + Self.patience
            } else {
                open[cluster] = nil
            }
        }
        return due
    }

    /// The node has a new connection. What was sent over the last one may be lost, so all unconfirmed ends are due at
    /// once.
    mutating func resendAll(at now: Instant) { for cluster in open.keys { open[cluster]?.again = now } }
}
