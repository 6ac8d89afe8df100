import FlotillaWire

/// The archived clusters that have used the same name, as of the restore point.
struct NameHistory {
    typealias Archived = RestoreChoice.Archived

    private static let week: Int64 = 7 * 86_400 * 1_000_000_000

    /// The clusters that were created at or before the restore point.
    let begun: [Archived]
    /// The earliest start time of any cluster that was created after the restore point; `nil` if there is no such
    /// cluster.
    let nextBeginning: Int64?
    /// The candidates for a restore: the clusters that were not deleted, except those from which another undeleted
    /// cluster was restored.
    private(set) var living: [Archived] = []

    /// Determines which of the archived clusters existed at `moment`.
    ///
    /// - Parameter moment: the restore point in nanoseconds since 1970; `nil` for the latest state.
    init(_ archived: [Archived], at moment: Int64?) {
        func beginning(of cluster: Archived) -> Int64 {
            guard archived.contains(where: { cluster.id.isRestored(from: $0.id) }) else { return cluster.begins }
            // The first snapshot of a restored cluster may carry a timestamp from the original cluster, at which the
            // restored cluster did not exist yet. Use the time of archiving as a lower bound.
            return max(cluster.begins, cluster.archivedAt)
        }
        let time = moment ?? .max
        begun = archived.filter { beginning(of: $0) <= time }
        nextBeginning = archived.map(beginning).filter { $0 > time }.min()
        var undeleted = begun.filter { $0.deletedAt.map { $0 > time } ?? true }
        // Exclude the clusters whose deletion the nodes confirm but the backup does not record, unless that would
        // exclude every cluster with this name. A backup from before a deletion can therefore still restore the deleted
        // cluster.
        if moment == nil, !undeleted.allSatisfy(\.isDeletedOnNodes) { undeleted.removeAll(where: \.isDeletedOnNodes) }
        living = undeleted.filter { !descendants(of: $0).contains(where: undeleted.contains) }
    }

    /// The clusters that were restored from `source`, directly or through other clusters.
    func descendants(of source: Archived) -> [Archived] {
        var (found, pending) = ([source], [source])
        while let parent = pending.popLast() {
            let children = begun.filter { $0.id.isRestored(from: parent.id) && !found.contains($0) }
            found += children
            pending += children
        }
        return Array(found.dropFirst())
    }

    /// Returns whether the cluster `id` has run for more than a week in place of `source`, which makes it unlikely to
    /// be the result of a mistaken restore.
    func hasSuperseded(_ id: ClusterID, _ source: Archived) -> Bool {
        guard let cluster = living.first(where: { $0.id == id }) else { return false }
        // Also consider the last time at which `source` was seen running, because the newer cluster's first snapshots
        // may have been pruned.
        let since = min(cluster.archivedAt, source.coveredUntil ?? .max)
        return max(cluster.lastArchivedAt, cluster.coveredUntil ?? 0) &- since > Self.week
    }
}

extension Backups {
    /// Describes the clusters to which the snapshots belong, in order of their IDs.
    func clusters(of snapshots: [ArchivedSnapshot]) throws -> [RestoreChoice.Archived] {
        try Dictionary(grouping: snapshots, by: \.clusterID).sorted { $0.key < $1.key }.map { text, own in
            guard let id = ClusterID(text), let newest = own.max(by: { $1.isLater(than: $0) }) else {
                throw ArchiveError(.corrupted, "'\(text)' is not a cluster ID; run `verify` for details")
            }
            return RestoreChoice.Archived(
                id: id, begins: own.map(\.time).min() ?? newest.time,
                archivedAt: (own.map(\.archivedAt).min() ?? 0) &* 1_000_000, deletedAt: try deletion(after: newest),
                origin: newest.origin, lastIndex: try lastEntry(after: newest).index,
                lastArchivedAt: newest.archivedAt &* 1_000_000, coveredUntil: try coverage(of: text)?.time)
        }
    }
}
