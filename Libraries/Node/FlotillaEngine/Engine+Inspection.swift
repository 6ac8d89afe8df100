import FlotillaConsensus
import FlotillaLog
import FlotillaStorage
import FlotillaWire

/// Read-only access to the engine's state for tests and the simulator.
extension Engine {
    /// Whether the write-ahead log has reached `wal-max-total-bytes`, so that the log cannot grow until a file is
    /// released.
    package var isLogAtLimit: Bool { walStatus.limitReached }
    /// The number of closed write-ahead log files that are retained because a member still needs their records.
    package var fullLogFiles: Int { logs.closedFileCount }
    /// Whether write-ahead log files are retained for a member whose files could not be read at startup. The files may
    /// be readable again after the next restart.
    package var keepsLogOfUnread: Bool { !unreadServers.isEmpty }
    /// The creation records of the members whose files could not be read at startup because of a file system error.
    package var unreadServers: [ServerCreation] { servers.lost.filter(\.mayComeBack).compactMap(\.creation) }

    /// Returns the members that have had no state machine for at least `time`, because a file system error prevents
    /// them from reading their snapshot. Such members keep their votes and Raft logs, and are not replaced until an
    /// operator deletes them.
    package func serversWithoutReadableSnapshot(for time: Duration) -> [HostedServer] {
        servers.filter { server in
            guard let since = server.restore.unreadSince else { return false }
            return server.restore.unreadFile != nil && since + time <= now
        }
    }

    /// Returns whether `node` is up and has a connection to this node.
    package func isConnected(to node: NodeName) -> Bool {
        peers.contains { $0.name == node && $0.isUp && $0.link != nil }
    }

    /// The IDs of the other nodes that are up.
    package var nodesUp: [NodeID] { peers.filter(\.isUp).compactMap(\.id) }

    /// The total size of the log entries that this node holds in memory, in bytes.
    package var bytesInMemory: Int { entryMemory.bytes }

    /// The value of `bytesInMemory`, recomputed from all memory tables and command queues to check the accounting.
    package var recountedBytesInMemory: Int {
        servers.reduce(0) { $0 + $1.table.byteCount + $1.delayed.bytes + $1.lowPriority.bytes }
    }

    /// The bytes of memory that are reserved for waiting client requests, their disk reads and their responses.
    package var bytesForAnswers: Int { answerBudget.usedBytes }

    /// Returns whether this node has a running, stopped or `lost` member of `cluster`.
    package func hasAnything(of cluster: ClusterID) -> Bool {
        servers[runningOrStopped: cluster] != nil || !servers.lost { $0.clusterID == cluster }.isEmpty
    }

    /// The sorted IDs of all other nodes that this node knows, including nodes that are down.
    package var knownNodes: [NodeID] { peersByID.keys.sorted() }
}
