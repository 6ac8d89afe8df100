import FlotillaCommandLine
import FlotillaWire
import Foundation

/// The point to which a cluster is restored.
package enum RestoreTarget: Equatable, Sendable {
    /// Restore only the snapshot, without later log entries.
    case snapshot
    /// Restore the log through the entry at the given index.
    case index(LogIndex)
    /// Through the last entry that was appended at or before a time, in nanoseconds since 1970.
    case time(UInt64)

    /// Restore the log through the last available entry.
    package static let latest = time(Limits.entryTime)
}

/// The data for a restore: a snapshot, and the log chunks from that snapshot to the target.
struct RestorePlan {
    let snapshot: ArchivedSnapshot
    let logs: [ArchivedLog]
    let target: RestoreTarget

    /// Selects the snapshot and the log chunks.
    ///
    /// - Parameters:
    ///   - number: the snapshot to begin with; `nil` for the newest snapshot at or before the target.
    ///   - cluster: the name of the cluster; required if no snapshot is given.
    ///   - identity: the cluster ID, which is required if several clusters have the name.
    /// - Throws: `ArchiveError` with `notFound`, which says what is missing, or with `invalid` if it is unclear which
    ///   entries existed at the target time.
    init(
        _ database: any Backups, snapshot number: Int64?, of cluster: String?, identity: String? = nil,
        to target: RestoreTarget
    ) throws {
        self.target = target
        snapshot = try Self.base(database, number, cluster, identity, target)
        guard target != .snapshot else {
            logs = []
            return
        }
        logs = try Self.logs(database, after: snapshot, to: target)
        if case .time(let moment) = target { try Self.check(moment, database, after: snapshot) }
    }

    /// Returns notes for the operator if the restore omits later archived entries, or if the original cluster was
    /// deleted.
    func notes(_ backups: any Backups) throws -> [String] {
        let all = try backups.snapshots(ofOne: snapshot.cluster, identity: snapshot.clusterID)
        let newest = all.last ?? snapshot
        let end = try backups.lastEntry(after: newest)
        var notes: [String] = []
        if target == .snapshot, end.index > snapshot.logIndex {
            notes.append(
                "\(end.index &- snapshot.logIndex) later entries of \(snapshot.cluster) are left out, written until "
                    + "\(TimestampFormat.text(end.time)); --to-index latest restores them too")
        }
        if let time = try backups.deletion(after: newest) {
            notes.append("\(snapshot.cluster) was deleted at \(TimestampFormat.text(time))")
        }
        return notes
    }

    private static func base(
        _ database: any Backups, _ number: Int64?, _ cluster: String?, _ identity: String?, _ target: RestoreTarget
    ) throws -> ArchivedSnapshot {
        if let number {
            let snapshot = try database.snapshot(number)
            guard cluster ?? snapshot.cluster == snapshot.cluster,
                identity?.lowercased() ?? snapshot.clusterID == snapshot.clusterID
            else {
                throw ArchiveError(
                    .invalid,
                    "\(snapshot.label) (\(snapshot.clusterID)) is not of the cluster that --from or --id names")
            }
            guard target.reaches(snapshot) else {
                throw ArchiveError(.invalid, "\(snapshot.label) is later than the requested entry or time")
            }
            return snapshot
        }
        guard let cluster else { throw ArchiveError(.invalid, "neither a snapshot nor a cluster is named") }
        let all = try database.snapshots(ofOne: cluster, identity: identity)
        guard let base = all.last(where: { target.reaches($0) }) else {
            let first = all[0]
            throw ArchiveError(
                .notFound,
                "the archive has \(cluster) from entry \(first.logIndex) of \(TimestampFormat.text(first.time)) on, and nothing earlier"
            )
        }
        return base
    }

    /// Checks that the timestamps of entries show reliably which entries existed at `moment`.
    private static func check(
        _ moment: UInt64, _ database: any Backups, after snapshot: ArchivedSnapshot
    ) throws {
        var check = RestoreTimeCheck(moment)
        var matters = true
        for log in try database.logs(of: snapshot.clusterID, after: snapshot) where check.concerns(log) {
            check.note(log)
            if matters { matters = try check.look(at: database.entries(of: log)) }
        }
        try check.finish(snapshot.cluster)
    }

    /// Returns the log chunks from `snapshot` to the target. Throws if entries in that range are missing.
    private static func logs(
        _ database: any Backups, after snapshot: ArchivedSnapshot, to target: RestoreTarget
    ) throws -> [ArchivedLog] {
        func missing(_ last: Int64, _ next: Int64, _ reason: String = "") -> ArchiveError {
            ArchiveError(
                .notFound, "entries after \(last) up to \(next) of \(snapshot.cluster) are not in the archive\(reason)"
            )
        }
        var reach = LastReachableEntry(index: snapshot.logIndex, term: snapshot.term, time: snapshot.time)
        var last: Int64 { reach.index }
        var wanted: [ArchivedLog] = []
        let logs = try database.logs(of: snapshot.clusterID, after: snapshot)
        for log in logs {
            guard target.wants(log) else { break }
            guard log.firstIndex > 0, log.lastIndex >= log.firstIndex, log.firstIndex - 1 <= last else {
                throw missing(last, log.firstIndex)
            }
            wanted.append(log)
            reach = LastReachableEntry(index: max(last, log.lastIndex), term: log.lastTerm, time: log.lastTime)
        }
        switch target {
        case .snapshot: break
        case .index(let index):
            guard last >= Int64(index.rawValue) else { throw missing(last, Int64(index.rawValue)) }
        case .time(let moment):
            // Skip the completeness check for off-site copies. They are made only periodically, so they restore the
            // latest copied state at or before the target time.
            guard let database = database as? ArchiveDatabase else { break }
            // The log is complete up to the target time if it reaches an entry with a later timestamp, or if the
            // cluster is known to have written no further entry by that time.
            let covered = reach.coveredTime(by: try database.coverage(of: snapshot.clusterID)) ?? .min
            guard reach.time <= Int64(clamping: moment), covered < Int64(clamping: moment) else { break }
            let coverage =
                "the archive covers \(snapshot.cluster) until \(TimestampFormat.text(max(reach.time, covered)))"
            guard let next = try database.next(after: reach, of: snapshot.clusterID) else {
                if moment >= Limits.entryTime { break }
                throw ArchiveError(
                    .notFound,
                    "\(coverage), and later entries may be missing. "
                        + "It ends with entry \(last); to restore that, use --to-index latest")
            }
            if next.time <= Int64(clamping: moment) { throw missing(last, next.index) }
            guard next.index &- last > 1 else { break }
            // A snapshot can be archived before the entries that precede it, so the missing entries may still arrive.
            // The gap is permanent only if the archived log continues after the gap.
            let hasGap = logs.contains { $0.firstIndex > last }
            let outlook = hasGap ? "" : ". So far \(coverage), and a running archiver may still add them"
            throw missing(last, next.index, ", and some may be from the requested time or earlier\(outlook)")
        }
        return wanted
    }
}

extension RestoreTarget {
    /// Returns whether `snapshot` includes no entry after this target, so that a restore can start from the snapshot.
    fileprivate func reaches(_ snapshot: ArchivedSnapshot) -> Bool {
        switch self {
        case .snapshot: true
        case .index(let index): snapshot.logIndex <= Int64(index.rawValue)
        case .time(let time): snapshot.time <= Int64(clamping: time)
        }
    }

    /// Returns whether the log chunk contains any entry at or before this target.
    fileprivate func wants(_ log: ArchivedLog) -> Bool {
        switch self {
        case .snapshot: false
        case .index(let index): log.firstIndex <= Int64(index.rawValue)
        case .time(let time): log.firstTime <= Int64(clamping: time)
        }
    }

    /// Whether an entry is at or before the target.
    func includes(_ header: EntryHeader) -> Bool {
        switch self {
        case .snapshot: false
        case .index(let index): header.index <= index
        case .time(let time): header.time <= time
        }
    }
}
