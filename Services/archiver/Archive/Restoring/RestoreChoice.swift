import FlotillaWire

/// What `restore --all` does with one name. It goes by the archived clusters of that name, and by those that have it now.
enum RestoreChoice: Equatable {
    /// A cluster in the archive. Times are in nanoseconds since 1970.
    struct Archived: Equatable {
        var id: ClusterID
        /// The time of its oldest snapshot.
        var begins: Int64
        /// When that snapshot was archived.
        var archivedAt: Int64 = 0
        var deletedAt: Int64?
        /// Tells it from namesakes in messages.
        var origin = ""
    }

    /// A cluster on the nodes.
    struct Holder: Equatable {
        var id: ClusterID
        var hasLeader = true
        /// Whether it is a first member that has not got all data.
        var isUnfinished = false
    }

    /// Restore this cluster. What an interrupted attempt has left is deleted first.
    case restore(ClusterID, remains: ClusterID? = nil)
    /// The holder was restored from this cluster, and may still lack members.
    case finish(ClusterID, holder: ClusterID)
    /// Nothing is missing, for this reason.
    case leaveOut(String)
    /// This cluster can't be restored while the holder exists. The text advises to delete that, so verify the cluster first.
    case blocked(ClusterID, String)
    case fail(String)

    /// - Parameter moment: `nil` for the latest state.
    init(_ name: ClusterName, archived: [Archived], holders: [Holder], moment: Int64?) {
        let time = moment ?? .max
        let archived = archived.map { cluster in
            guard archived.contains(where: { cluster.id.isRestored(from: $0.id) }) else { return cluster }
            // The first snapshot of a restored cluster may have the time of its source, at which it did not exist.
            var restored = cluster
            restored.begins = max(cluster.begins, cluster.archivedAt)
            return restored
        }
        let begun = archived.filter { $0.begins <= time }
        // A cluster that was restored lives on in the new one.
        let last = begun.filter { old in !begun.contains { $0.id.isRestored(from: old.id) } }
        let living = last.filter { $0.deletedAt.map { $0 > time } ?? true }
        if living.isEmpty {
            self = Self.withoutLiving(archived, last: last, time: time)
        } else if let holder = holders.first {
            self =
                holders.count > 1
                ? .fail("\(holders.count) clusters have this name now; see `flotilla cluster list`")
                : Self.choose(name, beside: holder, living: living, archived: archived, moment: moment)
        } else if living.count > 1 {
            self = .fail(
                "\(living.count) clusters had this name, and none is known to be deleted. Restore one with --from \(name) "
                    + "--id: \(living.map(\.origin).joined(separator: ", "))")
        } else {
            self = .restore(living[0].id)
        }
    }

    private static func withoutLiving(_ archived: [Archived], last: [Archived], time: Int64) -> RestoreChoice {
        guard let later = archived.map(\.begins).filter({ $0 > time }).min() else {
            return .leaveOut("it was deleted at \(TimestampFormat.text(last.compactMap(\.deletedAt).max() ?? 0))")
        }
        // Older snapshots may have been pruned.
        return .fail(
            """
            its oldest snapshot is from \(TimestampFormat.text(later)). If it was created after the requested time, \
            nothing is missing
            """
        )
    }

    private static func choose(
        _ name: ClusterName, beside holder: Holder, living: [Archived], archived: [Archived], moment: Int64?
    ) -> RestoreChoice {
        let isArchived = living.contains { $0.id == holder.id }
        let replacing = "run `flotilla cluster delete \(name)`, and restore again"
        // A running archiver may have archived the restored cluster meanwhile.
        let isCurrent = isArchived && moment == nil
        if let source = (isCurrent ? archived : living).first(where: { holder.id.isRestored(from: $0.id) }) {
            if holder.isUnfinished { return .restore(source.id, remains: holder.id) }
            if [.chosenSingly, RestorePoint(moment)].contains(holder.id.restorePoint) {
                return .finish(source.id, holder: holder.id)
            }
            if !isCurrent {
                return .blocked(source.id, "it was restored to a different point in time. To replace it, \(replacing)")
            }
        } else if let lost = living.first(where: { $0.id != holder.id }) {
            return .blocked(
                lost.id,
                "another cluster has this name (\(holder.id)). A program may have created it, empty. To replace it, stop "
                    + "that program, \(replacing). To keep it, remove the backups of \(lost.id)")
        }
        guard holder.hasLeader else {
            return .blocked(
                holder.id,
                """
                the nodes still have members of it, but no leader. Repair it, or delete the members with `flotilla \
                server delete`, and restore again
                """)
        }
        return isCurrent
            ? .leaveOut("it still runs")
            : .blocked(holder.id, "it still runs. To restore it to that point in time, \(replacing)")
    }
}
