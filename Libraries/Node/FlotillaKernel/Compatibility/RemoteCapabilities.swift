import FlotillaFleet
import FlotillaWire

/// What another node or a client supports. The sections below list the capabilities that each release added.
///
/// Since release 0.3, a process announces its features in its hello (`Kernel+HandshakeAndFeatures.swift`). Releases 0.1 and 0.2
/// announce nothing, and are distinguished by the fields of their pings.
///
/// `Link.features` reflects only the hello of one connection. `Peer.features` reflects the latest hello and the latest
/// ping of a node, and remains valid while the node is disconnected.
struct RemoteCapabilities {
    private var bits: UInt64
    /// The checksum of the node's executable, or `nil` until the running process has sent the checksum.
    private var program: UInt64?

    /// Creates the capabilities that a process has announced.
    ///
    /// - Parameter bits: the feature bits from the process's hello frame.
    init(announced bits: UInt64 = 0) { self.bits = bits }

    private func has(_ feature: UInt64) -> Bool { bits & feature != 0 }

    // MARK: Updating the features of a peer

    /// Adopts the features of a connection whose handshake has finished.
    mutating func noteHandshake(_ connection: RemoteCapabilities) {
        bits = connection.bits
        if keepsRoster { confirmsDeletions = true }
    }

    /// Infers features from the optional fields of a ping or a pong.
    mutating func notePing(_ ping: PeerMessage.Ping) {
        sendsWallClock = ping.wallClock != nil
        confirmsDeletions = ping.isFull != nil
        program = ping.program
    }

    /// Clears the checksum of the peer's executable after the peer has restarted, because the executable may have been
    /// replaced.
    mutating func noteRestart() { program = nil }

    // MARK: Nodes since release 0.2 (known only to `Peer.features`)

    /// Whether the node's pings contain its wall clock. This is assumed until a ping shows otherwise.
    private(set) var sendsWallClock = true
    /// Whether the node acknowledges the deletion of a cluster.
    private(set) var confirmsDeletions = false
    /// Whether the node reports which other nodes have returned with an empty data directory and so lack members of its
    /// clusters.
    var reportsEmptyNodes: Bool { sendsWallClock }
    /// Whether a leader on the node accepts a corrupted member's request to be replaced.
    var acceptsReplacementRequests: Bool { keepsRoster || program != nil }

    /// Whether the node is known to run the executable with this checksum.
    func runs(program checksum: UInt64?) -> Bool { checksum != nil && program == checksum }

    // MARK: Nodes since release 0.3

    /// Whether the node keeps a roster, and sends the roster during the handshake.
    var keepsRoster: Bool { has(Hello.fleetFeature) }
    /// Whether the node can be asked which of its clusters have a given name.
    var answersNameInquiries: Bool { has(Hello.fleetFeature) }
    /// Whether the node can be asked how far a member has applied the log.
    var answersProgressQueries: Bool { has(Hello.fleetFeature) }

    // MARK: Clients since release 0.6

    /// Whether the client inspects or repairs the fleet, and may use the connections that are reserved for operators.
    var isOperator: Bool { has(Hello.operatorFeature) }

    // MARK: Nodes since release 0.4

    /// Whether the node accepts a snapshot chunk before requesting the chunk.
    var acceptsEarlyChunks: Bool { has(Hello.earlyChunksFeature) }
    /// Whether the node understands `HealingMessage`.
    var acceptsHealingMessages: Bool { has(Hello.healingFeature) }
    /// Whether the node answers a `dutyQuery`, which asks for the clusters that expect a member on the asking node.
    var reportsDuties: Bool { has(Hello.healingFeature) }
    /// Whether the node can host a member of the catalogue of names.
    var canHostCatalogue: Bool { has(Hello.healingFeature) }
    /// Whether a node without a fleet ID adopts the ID during the handshake, and then sends its roster again.
    var adoptsFleetID: Bool { has(Hello.healingFeature) }

    // MARK: Clients since release 0.4

    /// Whether the client accepts that the queries of one frame are evaluated against different states of the state
    /// machine.
    var allowsSeparateQueries: Bool { has(Hello.separateQueriesFeature) }
    /// Whether the client understands the error `noRoom`. Other clients receive `busy`.
    var understandsNoRoom: Bool { has(Hello.noRoomFeature) }

    // MARK: Nodes since release 0.5

    /// Returns the decision on whether two nodes may connect. A fleet can claim an unused node, which makes that node
    /// join the fleet, only if both nodes support claims.
    func admission(own: NodeAdmission.Side, other: NodeAdmission.Side) -> NodeAdmission {
        NodeAdmission(own: own, other: other, features: bits)
    }
}
