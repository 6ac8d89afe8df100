import FlotillaWire

/// The archived clusters that have had one name, as of the restore point.
struct NameHistory {
    typealias Archived = RestoreChoice.Archived

    private static let week: Int64 = 7 * 86_400 * 1_000_000_000

    /// The clusters that were created at or before the restore point.
    let begun: [Archived]
    /// The time of the first snapshot of any later cluster.
    let nextBeginning: Int64?
    /// The clusters that were not deleted, and do not continue in a restored cluster that was not deleted.
    private(set) var living: [Archived] = []

    /// - Parameter moment: `nil` for the latest state.
    init(_ archived: [Archived], at moment: Int64?) {
        func beginning(of cluster: Archived) -> Int64 {
            guard archived.contains(where: { cluster.id.isRestored(from: $0.id) }) else { return cluster.begins }
            // The first snapshot of a restored cluster may have the time of its source, at which it did not exist.
            return max(cluster.begins, cluster.archivedAt)
        }
        let time = moment ?? .max
        begun = archived.filter { beginning(of: $0) <= time }
        nextBeginning = archived.map(beginning).filter { $0 > time }.min()
        var undeleted = begun.filter { $0.deletedAt.map { $0 > time } ?? true }
        // The nodes only decide between namesakes. A backup from before a deletion can still undo that deletion.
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

    /// Whether a cluster has run for so long after `source` that it is unlikely to be the result of a wrong attempt.
    func hasSuperseded(_ id: ClusterID, _ source: Archived) -> Bool {
        guard let cluster = living.first(where: { $0.id == id }) else { return false }
        // The cluster's first snapshots may have been pruned.
        let since = min(cluster.archivedAt, source.coveredUntil ?? .max)
        return max(cluster.lastArchivedAt, cluster.coveredUntil ?? 0) &- since > Self.week
    }
}

extension Backups {
    /// Describes the clusters to which the snapshots belong, in order of their IDs.
    func clusters(of snapshots: [ArchivedSnapshot]) throws -> [RestoreChoice.Archived] {
        try Dictionary(grouping: snapshots, by: \.clusterID).sorted { $0.key < $1.key }.map { text, own in
            guard let id = ClusterID(text), let newest = own.max(by: { $1.isLater(than: $0) }) else {
                throw ArchiveError(.damaged, "'\(text)' is not a cluster ID; run `verify` for details")
            }
            return RestoreChoice.Archived(
                id: id, begins: own.map(\.time).min() ?? newest.time,
                archivedAt: (own.map(\.archivedAt).min() ?? 0) &* 1_000_000, deletedAt: try deletion(after: newest),
                origin: newest.origin, lastIndex: try lastEntry(after: newest).index,
                lastArchivedAt: newest.archivedAt &* 1_000_000, coveredUntil: try coverage(of: text)?.time)
        }
    }
}
