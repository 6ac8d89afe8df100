import FlotillaWire
import Logging

/// Tracks the index at which archiving of a cluster's log continues, and whether all members have compacted the next
/// entries.
struct LogProgress {
    /// How long to wait for unreachable members if the reachable members have compacted the next entries.
    static let timeout = Duration.seconds(60)

    private var skipped = LogIndex.zero
    private var missingSince: ContinuousClock.Instant?

    /// Returns the index after which to read the log.
    ///
    /// - Parameter end: the result of `ArchiveDatabase.logEnd`.
    func start(after end: LogIndex) -> LogIndex { max(end, skipped) }

    /// Resets the wait for missing entries. Called when entries have arrived or no member reports a gap.
    mutating func goesOn() { missingSince = nil }

    /// Skips the log through `index`, because a snapshot covers those entries.
    mutating func skip(through index: LogIndex) {
        skipped = index
        missingSince = nil
    }

    /// Records that `count` members have compacted the next entries, and that no other member has sent them.
    ///
    /// - Returns: whether to accept a gap in the archived log, because all members lack the entries or `timeout` has
    ///   elapsed.
    mutating func isGone(at count: Int, of members: Int, now: ContinuousClock.Instant = .now) -> Bool {
        guard count < members else { return true }
        let since = missingSince ?? now
        missingSince = since
        return now - since >= Self.timeout
    }
}

/// Handling of gaps: ranges of entries that all members compacted before the entries were archived.
extension ClusterFollower {
    /// Skips a gap in the log. Archiving continues after the oldest archived snapshot whose following entries a member
    /// still has. If there is no such snapshot, requests a new snapshot.
    ///
    /// - Parameters:
    ///   - last: the index of the last archived entry.
    ///   - first: the lowest index that any member still has.
    func skip(after last: LogIndex, to first: LogIndex, _ progress: inout LogProgress) async throws {
        guard let base = try await database.reading({ try $0.firstSnapshot(of: cluster.id, from: first.previous) })
        else { return cluster.needSnapshot(from: first.previous) }
        counters.update { $0.gaps += 1 }
        logger.warning(
            "entries after \(last) up to \(first) are in no log any more and were not archived; the log continues after \(base)"
        )
        progress.skip(through: base)
    }
}
