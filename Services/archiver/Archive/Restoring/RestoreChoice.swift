import FlotillaCommandLine
import FlotillaWire

/// The action that `restore --all` takes for one cluster name. The action depends on the archived clusters with that
/// name, and on the clusters that use the name now.
enum RestoreChoice: Equatable {
    /// A cluster in the archive. Times are in nanoseconds since 1970.
    struct Archived: Equatable {
        var id: ClusterID
        /// The timestamp of the last entry in the cluster's oldest snapshot.
        var begins: Int64
        /// When the cluster's oldest snapshot was archived.
        var archivedAt: Int64 = 0
        var deletedAt: Int64?
        /// A description for messages, which distinguishes the cluster from other clusters with the same name.
        var origin = ""
        var lastIndex: Int64 = 0
        /// When the cluster's newest snapshot was archived.
        var lastArchivedAt: Int64 = 0
        /// The last time at which the archiver confirmed that the cluster's backup was complete. Off-site copies do not
        /// record this time.
        var coveredUntil: Int64?
        /// Whether a node confirms a deletion that the backup does not record.
        var isDeletedOnNodes = false
    }

    /// A cluster that currently exists on the nodes and uses the name.
    struct Holder: Equatable {
        var id: ClusterID
        var hasLeader = true
    }

    /// Restore the given archived cluster.
    case restore(ClusterID)
    /// The existing cluster `holder` was already restored from the given archived cluster. Add any members that
    /// `holder` still lacks.
    case finish(ClusterID, holder: ClusterID)
    /// Skip the name, because no restore is needed. The text gives the reason.
    case leaveOut(String)
    /// Delete the existing cluster that uses the name, and restore the given archived cluster.
    case replace(ClusterID)
    /// The given archived cluster is not restored until the operator intervenes. The text may advise deleting a
    /// cluster, so the caller must verify the backup before it shows the text.
    case blocked(ClusterID, String)
    case fail(String)

    /// Decides which action to take for `name`.
    ///
    /// - Parameters:
    ///   - moment: the restore point in nanoseconds since 1970; `nil` for the latest state.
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
        // If an earlier restore of this cluster was deleted, require `--replace`. The deletion may mean either that the
        // restore was a mistake or that the cluster is no longer needed.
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
            // Report a failure instead of skipping the cluster, because it may have existed at the requested time and
            // its older snapshots may have been pruned.
            return .fail(
                """
                its oldest snapshot is from \(TimestampFormat.text(later)). If it was created after the requested \
                time, nothing is missing
                """)
        }
        let reason = "it was deleted at \(TimestampFormat.text(history.begun.compactMap(\.deletedAt).max() ?? 0))"
        return isNamed
            ? .fail("\(reason). Restore it with \(command: "--from \(name)"), or with --to-time") : .leaveOut(reason)
    }

    func choose(beside holder: Holder) -> RestoreChoice {
        let others = history.living.filter { $0.id != holder.id }
        let isArchived = history.living.count > others.count
        // When looking for the archived cluster from which the existing cluster was restored, include deleted and
        // superseded clusters. A running archiver may already have archived the restored cluster, or the deletion of
        // the original cluster.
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
        let point = holder.id.restorePoint
        let isWanted =
            point == .chosenSingly
            ? !replaces || moment == nil : point.satisfies(moment, ofBackupThrough: source.lastIndex)
        if isWanted { return .finish(source.id, holder: holder.id) }
        let reason = "it was restored to a different point in time"
        guard isDeleted else { return replace(holder, with: source, because: reason) }
        // The original cluster is recorded as deleted, so never replace the existing cluster. If the replacement were
        // interrupted, the next `restore --all` would find only deleted clusters with this name, and would skip the
        // name.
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
            \(reason). To replace the running cluster, use --replace with --to-time, or with \
            \(command: "--from \(name) --id \(source.id)"). To keep the running cluster, remove the backups of \(source.id)
            """)
    }

    private func ambiguous(_ clusters: [Archived]) -> RestoreChoice {
        .fail(
            "\(clusters.count) clusters had this name, and none is known to be deleted. Restore one with "
                + "\(command: "--from \(name) --id"): \(clusters.map(\.origin).joined(separator: ", "))")
    }
}
