import FlotillaWire

/// Limits how many members on a node can receive a snapshot at the same time.
struct SnapshotReceivers {
    private let limit: Int
    /// The members that have an incoming snapshot transfer. Invariant: contains at most `limit` members.
    private var servers: Set<ServerUID> = []
    private var lastTransfer: IncomingTransfer.ID = 0

    init(limit: Int) { self.limit = limit }

    var isFull: Bool { servers.count >= limit }

    /// Registers a new transfer to a member, replacing any earlier transfer to that member, and returns the new
    /// transfer's ID.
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
