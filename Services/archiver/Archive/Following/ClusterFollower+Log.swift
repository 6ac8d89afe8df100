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
                try await followLog(&progress)
                pause = Self.pause
            } catch {
                try Task.checkCancellation()
                cluster.noteLogIsStuck()
                counters.noteFailure(error)
                logger.warning("the log can't be archived: \(error)")
                pause = min(pause * 2, Self.pauseMax)
            }
            // Back off before the next attempt. There is no event to wait for, because a member reports new entries
            // only in response to a pending read.
            try await Task.sleep(for: pause)
        }
    }

    /// Periodically asks all members to retain the entries that have not been read yet, because the member from which
    /// the log is being read may fail at any time.
    func holdLogs() async throws {
        // The first pause is random, so that the clusters' requests are spread out.
        var pause = Self.holdInterval * Double.random(in: 0.1...1)
        while true {
            let view = cluster.view
            let archived = try? await database.reading { try $0.logEnd(of: view.id) }
            let last = cluster.reading.last ?? archived ?? view.goal.index
            await withDiscardingTaskGroup { group in
                for server in view.sources {
                    // Ignore the response and any error, because `keepLog` reports problems with members.
                    group.addTask { try? await client.holdLog(from: last.next, of: server) }
                }
            }
            try await Task.sleep(for: pause)
            pause = Self.holdInterval
        }
    }

    /// Reads the log after the last archived entry from each member in turn, until one has supplied new entries.
    private func followLog(_ progress: inout LogProgress) async throws {
        let view = cluster.view
        // Wait for the first snapshot, because log entries cannot be restored without a preceding snapshot.
        guard let end = try await database.reading({ try $0.logEnd(of: view.id) }) else { return }
        let last = progress.start(after: end)
        cluster.noteRead(through: last)
        var firsts: [LogIndex] = []
        var failure: (any Error)?
        for server in view.sources {
            do {
                switch try await follow(server, after: last) {
                case .gap(let first): firsts.append(first)
                case .quiet where cluster.view.goal.index <= last: return progress.goesOn()
                case .quiet: break
                case .lost(let error): throw error
                }
            } catch  where error.isFaultOfMember {
                logger.debug("\(server.id): \(error)")
                // Invalid data from a member is reported as a failure. An unreachable member is not, and shows only in
                // the metric for the age of the archived log.
                if error is ArchiveError { failure = error }
            }
            if try await database.reading({ try $0.lastEntry(of: view.id) }) > last { return progress.goesOn() }
        }
        guard let first = firsts.min() else {
            progress.goesOn()
            if let failure { throw failure }
            return
        }
        cluster.noteLogIsStuck()
        guard progress.isGone(at: firsts.count, of: view.nodes.count) else { return }
        try await skip(after: last, to: first, &progress)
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
