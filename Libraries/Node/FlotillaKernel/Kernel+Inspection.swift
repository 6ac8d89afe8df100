import FlotillaConsensus
import FlotillaLog
import FlotillaStorage
import FlotillaWire

/// What tests and the simulator ask a kernel. None of it changes anything.
extension Kernel {
    /// The servers of this node, running or stopped. Nothing of them may be changed.
    package var hostedServers: [HostedServer] { Array(servers) }

    /// Whether the log has reached `wal-max-total-bytes`, and takes no more until a file is released.
    package var isLogAtLimit: Bool { walStatus.limitReached }
    /// How many full files of the write-ahead log are kept, because some server still needs them.
    package var fullLogFiles: Int { logs.closedFileCount }
    /// Whether some of them are kept for a server whose files the disk refused to read at the start. The next start may
    /// find the server whole.
    package var keepsLogOfUnread: Bool { !unreadServers.isEmpty }
    /// Those servers, as they were created.
    package var unreadServers: [ServerCreation] { lost.values.filter(\.mayComeBack).compactMap(\.creation) }

    /// The servers that have had no machine for some time, because the disk refuses to read their own snapshot. They
    /// keep their votes and their logs. Nobody replaces them before an operator deletes them.
    package func serversWithoutReadableSnapshot(for time: Duration) -> [HostedServer] {
        hostedServers.filter { server in
            guard let since = server.restore.unreadSince else { return false }
            return server.restore.unreadFile != nil && since + time <= now
        }
    }

    /// Whether a node is up and connected.
    package func isConnected(to node: NodeName) -> Bool {
        peers.contains { $0.name == node && $0.isUp && $0.link != nil }
    }

    /// The disks of the other nodes that are up.
    package var nodesUp: [NodeID] { peers.filter(\.isUp).compactMap(\.id) }

    /// Whether the roster is on disk as it is now.
    package var isRosterSaved: Bool { rosterBook.isSaved }

    /// How many bytes of entries are in memory.
    package var bytesInMemory: Int { entryMemory.bytes }

    /// The same number, computed from all tables and queues.
    package var recountedBytesInMemory: Int {
        servers.reduce(0) { $0 + $1.table.byteCount + $1.delayed.bytes + $1.lowPriority.bytes }
    }

    /// How many bytes are reserved for requests that wait, for their reads and for their answers.
    package var bytesForAnswers: Int { answerBudget.usedBytes }

    /// Whether the node has a server of a cluster, running, stopped or lost.
    package func hasAnything(of cluster: ClusterID) -> Bool {
        servers[cluster] != nil || stopped[cluster] != nil
            || lost.values.contains { $0.creation?.clusterID == cluster }
    }

    /// How many deleted clusters the node remembers.
    package var rememberedEnds: Int { deletions.endCount }
    /// Whether the node remembers that a cluster was deleted.
    package func remembersEnd(of cluster: ClusterID) -> Bool { deletions.end(of: cluster) != nil }

    /// The identities of the other nodes that this one knows, up or not, in their order.
    package var knownNodes: [NodeID] { peersByID.keys.sorted() }
}
