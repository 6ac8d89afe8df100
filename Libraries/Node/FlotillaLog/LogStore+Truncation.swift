import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// Applies truncations of a Raft log to the segments and the WAL. The `LogHost` is responsible for truncating the
/// entries in memory.
extension LogStore {
    /// Removes the entries from an index on.
    package func truncate(_ server: Server, from index: LogIndex) {
        server.log.truncate(from: index)
        recordTruncation(of: server.log, from: index)
    }

    /// Removes all entries, because the snapshot that is being installed replaces the whole log.
    package func reset(_ server: Server, after index: LogIndex) {
        server.log.reset(after: index)
        recordTruncation(of: server.log, from: index.next)
    }

    private func recordTruncation(of log: ServerLog, from index: LogIndex) {
        host.append(.truncated(log.uid, from: index))
        closedFiles.truncate(log.uid, from: index)
    }
}
