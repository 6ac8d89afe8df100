import FlotillaWire

/// Limits how many servers of a node receive a snapshot at the same time.
struct SnapshotReceivers {
    private let limit: Int
    /// Invariant: contains exactly the servers that have an incoming transfer, and at most `limit` servers.
    private var servers: Set<ServerUID> = []
    private var lastTransfer: IncomingTransfer.ID = 0

    init(limit: Int) { self.limit = limit }

    var isFull: Bool { servers.count >= limit }

    /// Registers a new transfer, which may replace a transfer of the same server.
    mutating func add(_ server: ServerUID) -> IncomingTransfer.ID {
        servers.insert(server)
        precondition(servers.count <= limit, "more than \(limit) servers receive snapshots")
        lastTransfer += 1
        return lastTransfer
    }

    mutating func remove(_ server: ServerUID) {
        let removed = servers.remove(server)
        precondition(removed != nil, "server \(server) receives no snapshot")
    }
}
