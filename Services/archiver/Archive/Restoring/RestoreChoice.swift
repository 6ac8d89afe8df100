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
        var lastIndex: Int64 = 0
        /// When its newest snapshot was archived.
        var lastArchivedAt: Int64 = 0
        /// When the archiver last saw it running. Copies do not record this time.
        var coveredUntil: Int64?
        /// Whether a node confirms a deletion that the backup does not record.
        var isDeletedOnNodes = false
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
    /// Delete the holder, and restore this cluster.
    case replace(ClusterID)
    /// This cluster is not restored without the operator's consent. The text may advise a deletion, so verify the
    /// backup first.
    case blocked(ClusterID, String)
    case fail(String)

    /// - Parameters:
    ///   - moment: `nil` for the latest state.
    ///   - replaces: whether `--replace` is given.
    ///   - isNamed: whether `--clusters` names the cluster.
    init(
        _ name: ClusterName, archived: [Archived], holders: [Holder], moment: Int64?, replaces: Bool = false,
        isNamed: Bool = false
    ) {
        let rules = Rules(name: name, history: NameHistory(archived, at: moment), moment: moment, replaces: replaces)
        if archived.isEmpty {
            let runs = moment == nil && holders.contains(where: \.hasLeader)
            self = runs ? .leaveOut("it runs, and has no snapshot yet") : .fail("there is no snapshot of it")
        } else if holders.count > 1 {
            self = .fail("\(holders.count) clusters have this name now; see `flotilla cluster list`")
        } else if let holder = holders.first {
            self = rules.choose(beside: holder)
        } else {
            self = rules.history.living.isEmpty ? rules.withoutLiving(isNamed: isNamed) : rules.chooseForFreeName()
        }
    }
}

private struct Rules {
    typealias Archived = RestoreChoice.Archived
    typealias Holder = RestoreChoice.Holder

    let name: ClusterName
    let history: NameHistory
    let moment: Int64?
    let replaces: Bool

    func chooseForFreeName() -> RestoreChoice {
        guard history.living.count == 1, let source = history.living.first else { return ambiguous(history.living) }
        // The operator may have deleted a wrong attempt, or a cluster that is no longer needed.
        guard !replaces, let deleted = history.descendants(of: source).first else { return .restore(source.id) }
        return .blocked(
            source.id,
            """
            cluster \(source.origin) was lost, and its restore \(deleted.origin) was deleted. To restore the lost \
            cluster again, add --replace. If it is no longer needed, remove the backups of \(source.id)
            """)
    }

    func withoutLiving(isNamed: Bool) -> RestoreChoice {
        if let later = history.nextBeginning {
            // Older snapshots may have been pruned.
            return .fail(
                """
                its oldest snapshot is from \(TimestampFormat.text(later)). If it was created after the requested \
                time, nothing is missing
                """)
        }
        let reason = "it was deleted at \(TimestampFormat.text(history.begun.compactMap(\.deletedAt).max() ?? 0))"
        return isNamed ? .fail("\(reason). Restore it with --from \(name), or with --to-time") : .leaveOut(reason)
    }

    func choose(beside holder: Holder) -> RestoreChoice {
        let others = history.living.filter { $0.id != holder.id }
        let isArchived = history.living.count > others.count
        // A running archiver may have archived the restored cluster, or the deletion of its source.
        let sources = moment == nil && (isArchived || others.isEmpty) ? history.begun : others
        if let source = sources.first(where: { holder.id.isRestored(from: $0.id) }) {
            return choose(beside: holder, restoredFrom: source)
        }
        guard others.count <= 1 else { return ambiguous(others) }
        if let lost = others.first {
            return replace(
                holder, with: lost,
                because: "another cluster has this name (\(holder.id)). If a program has created it, stop that program")
        }
        return isArchived ? choose(survivor: holder) : withoutLiving(isNamed: false)
    }

    private func choose(beside holder: Holder, restoredFrom source: Archived) -> RestoreChoice {
        let isDeleted = moment == nil && source.deletedAt != nil
        if holder.isUnfinished {
            return isDeleted
                ? .fail("a restore of the deleted cluster \(source.id) was interrupted. Repeat it with --replace")
                : .restore(source.id, remains: holder.id)
        }
        let point = holder.id.restorePoint
        let isWanted =
            point == .chosenSingly
            ? !replaces || moment == nil : point.satisfies(moment, ofBackupThrough: source.lastIndex)
        if isWanted { return .finish(source.id, holder: holder.id) }
        let reason = "it was restored to a different point in time"
        guard isDeleted else { return replace(holder, with: source, because: reason) }
        // If replacing the holder were interrupted, the next run would find only deleted clusters, and skip the name.
        return history.hasSuperseded(holder.id, source)
            ? choose(survivor: holder) : failWithoutReplacing(source, "\(reason), and the original was deleted")
    }

    private func choose(survivor holder: Holder) -> RestoreChoice {
        guard holder.hasLeader else {
            return .blocked(
                holder.id,
                """
                the nodes still have members of it, but no leader. Repair it, or delete the members with `flotilla \
                server delete`, and restore again
                """)
        }
        guard moment != nil else { return .leaveOut("it still runs") }
        return replaces
            ? .replace(holder.id)
            : .blocked(holder.id, "it still runs. To delete it and restore that point in time, add --replace")
    }

    private func replace(_ holder: Holder, with source: Archived, because reason: String) -> RestoreChoice {
        if history.hasSuperseded(holder.id, source) {
            return failWithoutReplacing(source, "\(reason). The running cluster is over a week newer than the backup")
        }
        if replaces { return .replace(source.id) }
        return .blocked(
            source.id,
            """
            \(reason). To delete the running cluster and restore \(source.origin), add --replace. To keep the running \
            cluster, remove the backups of \(source.id)
            """)
    }

    private func failWithoutReplacing(_ source: Archived, _ reason: String) -> RestoreChoice {
        .fail(
            """
            \(reason). To replace the running cluster, use --replace with --to-time, or with --from \(name) --id \
            \(source.id). To keep the running cluster, remove the backups of \(source.id)
            """)
    }

    private func ambiguous(_ clusters: [Archived]) -> RestoreChoice {
        .fail(
            "\(clusters.count) clusters had this name, and none is known to be deleted. Restore one with --from \(name) "
                + "--id: \(clusters.map(\.origin).joined(separator: ", "))")
    }
}
