import FlotillaClient
import FlotillaWire
import Logging

/// The committed log between snapshots.
extension ClusterFollower {
    /// How often each member is told how far the log has been read. It then keeps the later entries for two minutes.
    private static let holdInterval = Duration.seconds(15)

    /// Archives the log until it is cancelled.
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
            // A back-off. A member announces new entries only while it is followed, and none is followed now.
            try await Task.sleep(for: pause)
        }
    }

    /// Makes all members keep the entries that have not been read yet, since the followed member may fail at any time.
    func holdLogs() async throws {
        // The first pause is random, so that the clusters' requests are spread out.
        var pause = Self.holdInterval * Double.random(in: 0.1...1)
        while true {
            let view = cluster.view
            let archived = try? await database.reading { try $0.logEnd(of: view.id) }
            let last = cluster.reading.last ?? archived ?? view.goal.index
            await withDiscardingTaskGroup { group in
                for server in view.sources {
                    // Only the request matters, not its answer. `keepLog` reports what is wrong with a member.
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
        // Entries without a snapshot before them are of no use.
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
                // An unreachable member shows only in the log's age. One that sends invalid data is a failure.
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
