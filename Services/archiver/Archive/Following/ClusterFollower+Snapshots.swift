import FlotillaClient
import FlotillaWire
import Foundation
import Logging

/// Archiving of snapshots. A cluster gets a snapshot in each interval in which it has changed, unless
/// `SnapshotDeferral` decides that the archived log is sufficient.
extension ClusterFollower {
    /// The lower and upper bounds of the timeout for a member to write a snapshot. After the timeout, the next member
    /// is asked.
    private static let timeout = Duration.seconds(10)...Duration.seconds(60)
    /// How long a snapshot is delayed while the reading of the log makes no progress.
    private static let logWaitTimeout = Duration.seconds(15)

    /// The member that supplied the last snapshot, and how long it took to write it.
    private typealias Source = (server: ServerPlace, duration: Duration)

    /// Archives snapshots whenever they are due, until the cluster no longer exists or the task is cancelled.
    func keepSnapshots() async throws {
        var schedule = SnapshotSchedule(interval: configuration.interval)
        var source: Source?
        var shrink = ShrinkDetector()
        var failed: ClusterView?
        var pause = Self.pause
        while !cluster.isRetired {
            try Task.checkCancellation()
            // When retrying, require the snapshot to include only the same log index as in the failed attempt, not the
            // cluster's latest index. The member may have completed a large snapshot through that index in the
            // meantime.
            let latest = cluster.view
            let view = failed.flatMap { $0.mark != nil && $0.goal.term == latest.goal.term ? $0 : nil } ?? latest
            do {
                let wait = try await archiveSnapshotIfDue(for: view, &schedule, &source, &shrink)
                (failed, pause) = (nil, Self.pause)
                await cluster.wakeSignal.wait(atMost: wait)
            } catch {
                try Task.checkCancellation()
                counters.noteFailure(error)
                logger.warning("a snapshot can't be archived now: \(error)")
                // Back off exponentially, because each attempt puts load on the cluster.
                try await Task.sleep(for: pause)
                (failed, pause) = (view, min(pause * 2, Self.pauseMax))
            }
        }
    }

    /// Archives a snapshot if the cluster has changed and a snapshot is due.
    ///
    /// - Returns: how long to wait before the next check, unless `wakeSignal` is raised first.
    private func archiveSnapshotIfDue(
        for view: ClusterView, _ schedule: inout SnapshotSchedule, _ source: inout Source?,
        _ shrink: inout ShrinkDetector
    ) async throws -> Duration {
        let newest = try await database.reading { try $0.end(of: view.id).snapshot }
        guard newest?.includes(view.goal) != true, view.goal.index > .zero, !cluster.view.sources.isEmpty else {
            // A survey raises the signal when the cluster has entries that the snapshot lacks.
            return .seconds(3_600)
        }
        // Without a confirmed leader, the archiver cannot tell whether a snapshot is up to date, so wait for the
        // election to finish.
        let isElecting = view.mark == nil && -cluster.freshness.log.timeIntervalSinceNow < FollowedFleet.leaderTimeout
        if isElecting, newest != nil { return Self.pauseMax }
        let isNeeded = newest.map { $0.index < cluster.neededSnapshot ?? .zero } ?? true
        let wait = schedule.wait(isNeeded: isNeeded)
        guard wait == .zero else { return wait }
        let began = ContinuousClock.now
        try await database.writing { try $0.checkCapacity() }
        if configuration.archivesLogs, newest != nil { try await waitForLog(through: view.goal.index) }
        if !isNeeded, try await logSuffices(through: view.goal, &shrink) {
            cluster.noteDeferredSnapshot()
            schedule.noteSnapshot(begunAt: began, wasNeeded: false)
            return .zero
        }
        do { source = try await archiveSnapshot(including: view.goal, after: source) } catch {
            // If the cluster has no backup at all, fall back to an outdated snapshot or an origin, after which the log
            // can be archived.
            if newest == nil, error is FlotillaError { try await archiveAnySnapshot() }
            throw error
        }
        shrink.noteSnapshot()
        if let mark = view.mark { cluster.noteSnapshot(at: mark) }
        schedule.noteSnapshot(begunAt: began, wasNeeded: isNeeded)
        return .zero
    }

    /// Returns whether the next snapshot can be postponed. That requires that the log has been read through `goal`,
    /// that the log since the last snapshot is still short, and that the state has not shrunk significantly.
    private func logSuffices(through goal: AppliedEntry, _ shrink: inout ShrinkDetector) async throws -> Bool {
        let reading = cluster.reading
        guard let deferral = configuration.deferral, !reading.isStuck, reading.last ?? .zero >= goal.index else {
            return false
        }
        let backlog = try await database.reading { [id = cluster.id] database in
            try database.end(of: id).isContradicted(by: goal) ? nil : database.backlog(of: id)
        }
        guard let backlog, deferral.allows(backlog) else { return false }
        guard let member = cluster.view.sources.first,
            let bytes = await stateSizes.bytes(of: member, maxAge: configuration.interval / 2, client: client)
        else { return true }
        return !shrink.hasShrunk(to: bytes, snapshotBytes: backlog.snapshotBytes)
    }

    /// Waits until the log has been read through `index`, or until reading stalls. Called before a snapshot is
    /// requested, because a member may compact its log when it takes a snapshot.
    private func waitForLog(through index: LogIndex) async throws {
        var progress = (last: cluster.reading.last, at: ContinuousClock.now)
        while progress.last ?? .zero < index, !cluster.reading.isStuck, .now - progress.at < Self.logWaitTimeout {
            // Usually the log has been read that far already, so polling is rare.
            try await Task.sleep(for: .milliseconds(100))
            if cluster.reading.last != progress.last { progress = (cluster.reading.last, .now) }
        }
    }

    /// Asks each member in turn for a snapshot, until a member supplies a snapshot that includes `goal`, and archives
    /// that snapshot.
    ///
    /// - Throws: `FlotillaError` with the reason why each member failed, or any error from writing to the archive.
    private func archiveSnapshot(including goal: AppliedEntry, after last: Source?) async throws -> Source {
        let view = cluster.view
        // Try the member that supplied the previous snapshot first. Otherwise, a member that cannot write snapshots
        // would cause a timeout each time.
        let proven = view.sources.filter { $0 == last?.server && !view.isBehind($0) }
        let timeout = min(max(Self.timeout.lowerBound, (last?.duration ?? .zero) * 2), Self.timeout.upperBound)
        var reasons: [String] = []
        for server in proven + view.sources.filter({ !proven.contains($0) }) {
            do {
                return try await cluster.use(server, until: { $0.isSilent(server) }) {
                    let duration = try await takeSnapshot(at: server, timeout: timeout)
                    do { try await pull(from: server, including: goal) } catch let error as ArchiveError
                        where error.isFaultOfMember
                    {
                        // Tell the member, which checks its snapshot before confirming it, and replaces a corrupted
                        // file.
                        _ = try await takeSnapshot(at: server, timeout: timeout)
                        throw error
                    }
                    return (server, duration)
                }
            } catch  where error.isFaultOfMember {
                logger.debug("\(server.id) is passed over: \(error)")
                reasons.append("\(server.id): \(error)")
            }
        }
        throw FlotillaError(
            .refused, "no member gives a snapshot with entry \(goal.index): \(reasons.joined(separator: "; "))")
    }

    private func archiveAnySnapshot() async throws {
        for server in cluster.view.sources {
            do {
                return try await cluster.use(server, until: { $0.isSilent(server) }) {
                    try await pull(from: server, including: AppliedEntry(index: .zero, term: .zero))
                }
            } catch  where error.isFaultOfMember {
                logger.debug("\(server.id) gives no older snapshot either: \(error)")
            }
        }
    }

    /// Asks a member to write a snapshot, and waits for up to `timeout`. A timeout is not an error.
    ///
    /// - Returns: the time spent waiting.
    private func takeSnapshot(at server: ServerPlace, timeout: Duration) async throws -> Duration {
        let began = ContinuousClock.now
        do { try await client.takeSnapshot(of: server, timeout: timeout) } catch let error as FlotillaError
            where error.code == .timeout
        {
            // Ignore the timeout. The member continues to write the snapshot, and a snapshot that an earlier attempt
            // requested may be complete by now.
        }
        return .now - began
    }

    /// Archives the newest snapshot of a member, if it includes `goal`.
    private func pull(from server: ServerPlace, including goal: AppliedEntry) async throws {
        let pull = SnapshotPull(
            client: client, server: server, cluster: cluster.name, level: configuration.level,
            spoolDirectory: ArchiveDatabase.directory(of: configuration.database))
        try await limiters[server.id.node].withPermit {
            try Task.checkCancellation()
            let origin = goal.index == .zero ? try await pull.origin() : nil
            let (snapshot, spool) = if let origin { origin } else { try await pull.run(including: goal) }
            // `add` returns `nil` if another archiver has already stored this snapshot.
            guard let number = try await database.writing({ try $0.add(snapshot, spool) }) else { return }
            counters.update { $0.snapshots += 1 }
            newSnapshots.raise()
            logger.info(
                "archived a snapshot",
                metadata: [
                    "snapshot": "\(number)", "index": "\(snapshot.logIndex)",
                    "bytes": "\(snapshot.bytes)",
                    "stored": "\(snapshot.storedBytes)", "server": "\(server.id)",
                ])
        }
        let (retention, id) = (configuration.retention, cluster.id)
        _ = try await database.writing { try $0.prune(retention, of: id) }
    }
}

extension Error {
    /// Whether trying another member may help. An error of the archive itself would recur with every member.
    var isFaultOfMember: Bool {
        guard let error = self as? ArchiveError else { return self is FlotillaError }
        return [.corrupted, .badSource, .different].contains(error.code)
    }
}
