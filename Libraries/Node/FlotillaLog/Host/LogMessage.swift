import FlotillaWire

/// A message from a server's log to another member.
package enum LogMessage {
    /// Offers a snapshot in the server's current term.
    case offer(SnapshotName, to: ServerUID)
    case chunkRequest(SnapshotRequest)
    /// The host queues the chunk until the connection can accept it, and then calls `LogStore.confirmSending`.
    case chunk(SnapshotPart, to: NodeID)
    case entriesRequest(EntriesRequest)
}

/// The connection over which a snapshot is sent.
package struct ChunkConnection {
    let node: NodeID
    let pings: PingExchange
    /// Whether the node is up and accepts chunks that it has not requested yet.
    let acceptsEarlyChunks: Bool

    package init(node: NodeID, pings: PingExchange, acceptsEarlyChunks: Bool) {
        self.node = node
        self.pings = pings
        self.acceptsEarlyChunks = acceptsEarlyChunks
    }
}
