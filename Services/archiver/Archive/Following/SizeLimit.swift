import Logging

/// Shortens the restore window while the archive uses more than half of the disk space available to it.
///
/// The oldest history is deleted first, regardless of its cluster. The snapshots that `Retention.count` requires are
/// never removed, so the archive can still exceed the limit.
struct SizeLimit {
    let database: ArchiveDatabase
    let logger: Logger

    /// Removes history that only `retention.extendedSince` keeps, until the archive is within the limit.
    ///
    /// - Returns: Whether any history was removed.
    @discardableResult
    func enforce(on retention: Retention) async throws -> Bool {
        guard retention.extendedSince != nil else { return false }
        var bytes = try await usedBytes()
        let limit = try await database.reading { try $0.reserve.space().free } / 2 + bytes / 2
        guard bytes > limit else { return false }
        var removed = 0
        for step in try await steps(of: retention) where bytes > limit {
            try Task.checkCancellation()
            var shorter = retention
            shorter.extendedSince = step.since
            removed += try await database.writing { [shorter] in
                try $0.prune(shorter, ofIdentity: step.cluster).snapshots
            }
            bytes = try await usedBytes()
        }
        guard removed > 0 else { return false }
        while try await database.writing({ try $0.shrink() }) { try Task.checkCancellation() }
        logger.warning(
            "shortened the restore window, because the archive uses more than half of the available disk space",
            metadata: ["removed_snapshots": "\(removed)", "bytes": "\(bytes)", "limit": "\(limit)"])
        return true
    }

    private func usedBytes() async throws -> Int { try await database.reading { try $0.size().bytes } }

    /// Returns the times to which each cluster's earliest restorable time can be advanced to free disk space, earliest
    /// first. Each step makes one more snapshot removable.
    private func steps(of retention: Retention) async throws -> [(since: Int64, cluster: String)] {
        var steps: [(since: Int64, cluster: String)] = []
        for cluster in try await database.reading({ try $0.identities() }) {
            let snapshots = try await database.reading { try $0.candidates(of: cluster) }
            steps += retention.laterStarts(among: snapshots).map { ($0, cluster) }
        }
        return steps.sorted { $0 < $1 }
    }
}
