import FlotillaWire

/// A message that the `LogStore` sends to another member for a snapshot transfer or a repair.
package enum LogMessage {
    /// Offers a snapshot to a member. The host adds the sender's current term.
    case offer(SnapshotName, to: ServerUID)
    case chunkRequest(SnapshotRequest)
    /// A chunk of a snapshot. The host queues the chunk until the connection can accept it, and then calls
    /// `LogStore.confirmSending`.
    case chunk(SnapshotPart, to: NodeID)
    case entriesRequest(EntriesRequest)
}

/// The connection over which a snapshot is sent.
package struct ChunkConnection {
    let node: NodeID
    let pings: PingExchange
    /// Whether the receiving node is up. Only then are chunks sent before they are requested.
    let isUp: Bool

    package init(node: NodeID, pings: PingExchange, isUp: Bool) {
        self.node = node
        self.pings = pings
        self.isUp = isUp
    }
}
