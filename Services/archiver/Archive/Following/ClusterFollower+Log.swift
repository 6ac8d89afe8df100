import FlotillaClient
import FlotillaWire
import Logging

/// Archiving of the committed log entries between snapshots.
extension ClusterFollower {
    /// How often the archiver reports its read position to each member. After each report, the member retains the later
    /// entries for two minutes.
    private static let holdInterval = Duration.seconds(15)

    /// Archives the cluster's log until the task is cancelled, and retries after errors.
    func keepLog() async throws {
        var progress = LogProgress()
        var pause = Self.pause
        while true {
            do {
                let hasAdvanced = try await followLog(&progress)
                pause = Self.pause
                // The leader of a deleted cluster waits only briefly for the archiver to read the last entries.
                if hasAdvanced { continue }
            } catch {
                try Task.checkCancellation()
                cluster.noteLogIsStuck()
                counters.noteFailure(error)
                logger.warning("the log can't be archived: \(error)")
                pause = min(pause * 2, Self.pauseMax)
            }
            // Back off before the next attempt, in case the cause of this attempt's end still holds.
            try await Task.sleep(for: pause)
        }
    }

    /// Periodically asks all members to retain the entries that have not been read yet, because the member from which
    /// the log is being read may fail at any time. The nodes renew the requests themselves while nothing changes.
    func holdLogs() async throws {
        // The first pause is random, so that the clusters' requests are spread out.
        var pause = Self.holdInterval * Double.random(in: 0.1...1)
        while true {
            let view = cluster.view
            let archived = try? await database.reading { try $0.logEnd(of: view.id) }
            let last = cluster.reading.last ?? archived ?? view.goal.index
            let connections = changes.connections(to: view.sources)
            let isRenewed = await hold(after: last, at: view.sources) && connections != nil
            try await Task.sleep(for: pause)
            pause = Self.holdInterval
            while isRenewed, cluster.reading.last == last, cluster.view.sources == view.sources,
                changes.connections(to: view.sources) == connections
            {
                guard await cluster.holdSignal.wait() else { throw CancellationError() }
            }
        }
    }

    /// Asks members to retain the entries after `last`, and returns whether all of them have agreed.
    private func hold(after last: LogIndex, at members: [ServerPlace]) async -> Bool {
        await withTaskGroup { group in
            for server in members {
                // The error needs no report, because `keepLog` reports problems with members.
                group.addTask { (try? await client.holdLog(from: last.next, of: server)) != nil }
            }
            return await group.reduce(true) { $0 && $1 }
        }
    }

    /// Returns whether the cluster is known to have no entry after `last`.
    private func isIdle(after last: LogIndex) -> Bool {
        let view = cluster.view
        return view.goal.index <= last && changes.isUnchanged(view)
    }

    /// Reads the log after the last archived entry from each member in turn, until one has supplied new entries.
    ///
    /// - Returns: whether entries were archived.
    private func followLog(_ progress: inout LogProgress) async throws -> Bool {
        // Wait for the first snapshot, because log entries cannot be restored without a preceding snapshot.
        guard let end = try await database.reading({ try $0.logEnd(of: cluster.id) }) else { return false }
        let last = progress.start(after: end)
        cluster.noteRead(through: last)
        while isIdle(after: last) {
            guard await cluster.readSignal.wait() else { throw CancellationError() }
        }
        let view = cluster.view
        var firsts: [LogIndex] = []
        var failure: (any Error)?
        for server in view.sources {
            do {
                switch try await follow(server, after: last) {
                case .gap(let first): firsts.append(first)
                case .quiet where cluster.view.goal.index <= last:
                    progress.goesOn()
                    return false
                case .quiet: break
                case .lost(let error): throw error
                }
            } catch  where error.isFaultOfMember {
                logger.debug("\(server.id): \(error)")
                // Invalid data from a member is reported as a failure. An unreachable member is not, and shows only in
                // the metric for the age of the archived log.
                if error is ArchiveError { failure = error }
            }
            if try await database.reading({ try $0.lastEntry(of: view.id) }) > last {
                progress.goesOn()
                return true
            }
        }
        guard let first = firsts.min() else {
            progress.goesOn()
            if let failure { throw failure }
            return false
        }
        cluster.noteLogIsStuck()
        if progress.isGone(at: firsts.count, of: view.nodes.count) {
            try await skip(after: last, to: first, &progress)
        }
        return false
    }

    private func follow(_ server: ServerPlace, after last: LogIndex) async throws -> LogArchiver.End {
        let archiver = LogArchiver(
            client: client, database: database, cluster: cluster.name, id: cluster.id, level: configuration.level,
            catchingUp: logLimiters[server.id.node], clusterCount: { counters.now.clusters.count })
        return try await cluster.use(server, until: { $0.isBehind(server) }) {
            try await archiver.run(
                from: server, after: last, read: cluster.noteRead,
                archived: { count in counters.update { $0.logEntries += UInt64(count) } })
        }
    }
}
