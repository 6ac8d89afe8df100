import FlotillaClient
import FlotillaWire
import Foundation
import Logging

/// A snapshot in each interval in which the cluster has changed, unless the log does in its place.
extension ClusterFollower {
    /// How long a member gets for a snapshot before the next one is asked, at least and at most.
    private static let patience = Duration.seconds(10)...Duration.seconds(60)
    /// How long a snapshot waits for a log that makes no progress.
    private static let logPatience = Duration.seconds(15)

    /// The member that supplied the last snapshot, and how long it took to write it.
    private typealias Source = (server: ServerPlace, duration: Duration)

    /// Archives snapshots until the cluster is gone.
    func keepSnapshots() async throws {
        var schedule = SnapshotSchedule(interval: configuration.interval)
        var source: Source?
        var shrink = ShrinkDetector()
        var failed: ClusterView?
        var pause = Self.pause
        while !cluster.isRetired {
            try Task.checkCancellation()
            // A retry keeps the goal of the first attempt: a large snapshot that meets it may be finished by now.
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
                // Each attempt is work for the cluster, so the pauses grow.
                try await Task.sleep(for: pause)
                (failed, pause) = (view, min(pause * 2, Self.pauseMax))
            }
        }
    }

    /// - Returns: how long to wait before the next check, unless `wakeSignal` comes first.
    private func archiveSnapshotIfDue(
        for view: ClusterView, _ schedule: inout SnapshotSchedule, _ source: inout Source?,
        _ shrink: inout ShrinkDetector
    ) async throws -> Duration {
        let newest = try await database.reading { try $0.end(of: view.id).snapshot }
        guard newest?.includes(view.goal) != true, view.goal.index > .zero, !cluster.view.sources.isEmpty else {
            return Self.pauseMax
        }
        // A snapshot taken without a leader can't count as fresh, so wait for the election to end.
        let isElecting = view.mark == nil && -cluster.freshness.log.timeIntervalSinceNow < FollowedFleet.leaderPatience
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
            // An old snapshot is better than none: the log can go on after it.
            if newest == nil, error is FlotillaError { try await archiveAnySnapshot() }
            throw error
        }
        shrink.noteSnapshot()
        if let mark = view.mark { cluster.noteSnapshot(at: mark) }
        schedule.noteSnapshot(begunAt: began, wasNeeded: isNeeded)
        return .zero
    }

    /// Whether the log is being archived and is too short to be worth a snapshot, and the state has not shrunk.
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

    /// Waits until the log is read through `index`, because a member removes entries when it takes a snapshot.
    private func waitForLog(through index: LogIndex) async throws {
        var progress = (last: cluster.reading.last, at: ContinuousClock.now)
        while progress.last ?? .zero < index, !cluster.reading.isStuck, .now - progress.at < Self.logPatience {
            // Usually the log has been read that far already, so polling is rare.
            try await Task.sleep(for: .milliseconds(100))
            if cluster.reading.last != progress.last { progress = (cluster.reading.last, .now) }
        }
    }

    /// Asks each member in turn for a snapshot, until one supplies a snapshot that includes `goal`.
    ///
    /// - Throws: `FlotillaError` that says what was wrong with each member, and what the archive throws.
    private func archiveSnapshot(including goal: AppliedEntry, after last: Source?) async throws -> Source {
        let view = cluster.view
        // Ask the last source first. A member that failed to write the last snapshot would cost a timeout each time.
        let proven = view.sources.filter { $0 == last?.server && !view.isBehind($0) }
        let patience = min(max(Self.patience.lowerBound, (last?.duration ?? .zero) * 2), Self.patience.upperBound)
        var reasons: [String] = []
        for server in proven + view.sources.filter({ !proven.contains($0) }) {
            do {
                return try await cluster.use(server, until: { $0.isSilent(server) }) {
                    let duration = try await takeSnapshot(at: server, patience: patience)
                    try await pull(from: server, including: goal)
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

    /// - Returns: how long it has waited.
    private func takeSnapshot(at server: ServerPlace, patience: Duration) async throws -> Duration {
        let began = ContinuousClock.now
        do { try await client.takeSnapshot(of: server, timeout: patience) } catch let error as FlotillaError
            where error.code == .timeout
        {
            // The member keeps writing. A snapshot that an earlier attempt asked for may be finished by now.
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
            let (snapshot, spool) = try await pull.run(including: goal)
            // Another archiver may have been faster.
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
        return [.damaged, .badSource, .different].contains(error.code)
    }
}
