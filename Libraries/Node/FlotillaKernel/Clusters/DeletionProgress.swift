import FlotillaConsensus
import FlotillaWire

/// Tracks which cluster deletions have been sent to one peer, and which of them the peer has acknowledged. Deletions
/// are identified by their sequence numbers in `Tombstones`.
struct DeletionProgress {
    /// How long to wait for the peer's acknowledgement before a deletion is resent.
    private static let timeout = Duration.seconds(30)
    /// The maximum number of unacknowledged deletions per peer.
    private static let openMax = 8 * Limits.clustersPerPage

    /// The sequence number of the first deletion that has not been sent to the peer.
    private(set) var next: UInt64 = 0
    /// The deletions that the peer has not acknowledged, each with its sequence number and the time at which it is
    /// resent.
    private var open: [ClusterID: (number: UInt64, again: Instant)] = [:]

    /// The sequence number below which the peer has acknowledged all deletions, and so hosts no members of those
    /// clusters.
    var heard: UInt64 { min(open.values.lazy.map(\.number).min() ?? next, next) }

    /// Returns whether the deletion of `cluster` was sent to the peer and is not acknowledged yet.
    func isAwaited(for cluster: ClusterID) -> Bool { open[cluster] != nil }

    /// Records the peer's acknowledgement that it no longer hosts a member of `cluster`.
    mutating func acknowledge(_ cluster: ClusterID) { open[cluster] = nil }

    /// Returns the clusters whose deletion must be sent or resent to the peer now, and records these deletions as sent.
    mutating func markDueAsSent(from tombstones: Tombstones, at now: Instant) -> [ClusterID] {
        var due = open.filter { $0.value.again <= now }.sorted { $0.value.number < $1.value.number }.map(\.key)
        while open.count < Self.openMax, let (number, cluster) = tombstones.cluster(from: next) {
            next = number + 1
            guard tombstones.end(of: cluster) != nil else { continue }
            open[cluster] = (number, now)
            due.append(cluster)
        }
        for cluster in due {
            // Stop waiting for an acknowledgement if this node has discarded the deletion's tombstone in the meantime.
            if tombstones.end(of: cluster) != nil {
                open[cluster]?.again = now + Self.timeout
            } else {
                open[cluster] = nil
            }
        }
        return due
    }

    /// Makes all unacknowledged deletions due immediately. Called when the peer reconnects, because messages on the
    /// previous connection may have been lost.
    mutating func resendAll(at now: Instant) { for cluster in open.keys { open[cluster]?.again = now } }
}
