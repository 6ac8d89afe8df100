import FlotillaWire
import NIOCore

/// Identifies a link by the node's address and a *lane*, which is the index among the client's parallel connections to
/// that node.
struct LinkKey: Hashable {
    var address: NodeAddress
    var lane: Int
}

/// A logical connection to a node, which reconnects after its socket is lost. Used only on the client's event loop.
final class NodeLink {
    enum State {
        /// Not connected, and no attempt is scheduled.
        case idle
        /// The socket is being opened, or the handshake with the node is in progress.
        case connecting(NodeConnection)
        case ready(NodeConnection)
        /// The link is waiting for a backoff timer before the next connection attempt.
        case pausing(Scheduled<Void>)
        /// The client was shut down.
        case closed
    }

    let key: LinkKey
    var state = State.idle
    var backOff: BackOff
    /// The ID of the node to which this link was last connected, or `nil` before the first connection.
    var lastNode: NodeID?
    /// The name of the first node to which this link was connected.
    var firstName: NodeName?
    /// Whether a direct connection to this address has ever succeeded. If not, the node may be reachable only through a
    /// load balancer.
    var wasReachedDirectly = false
    /// Whether a request for the node's list of nodes is in flight. `nodesListedAt` is the time at which the last such
    /// request finished.
    var isListingNodes = false
    var nodesListedAt: NIODeadline?
    /// Requests that wait for the connection.
    var waiting: [PendingRequest] = []
    /// Why the last attempt failed or the last connection was lost; `nil` while connected, and before the first
    /// failure.
    var lastError: FlotillaError?
    /// Whether the last connection was refused because of a certificate or missing permissions, so that a retry would
    /// probably fail too.
    var isRefused = false
    /// The last connection refusal that was logged, or `nil` if none was logged since the last successful connection.
    var loggedRefusal: FlotillaError?
    /// The time of the last failed connection attempt, or `nil` if no attempt has failed recently.
    var failedAt: NIODeadline?

    init(key: LinkKey, backOff: BackOff) {
        self.key = key
        self.backOff = backOff
    }

    /// The established connection, or `nil` until the handshake with the node is complete.
    var connection: NodeConnection? {
        if case .ready(let connection) = state { connection } else { nil }
    }

    /// The connection that is being opened.
    var attempt: NodeConnection? {
        if case .connecting(let connection) = state { connection } else { nil }
    }

    /// Makes `connection` the connection that is being opened, in place of any other attempt or planned attempt.
    func take(_ connection: NodeConnection) {
        let earlier = attempt
        if case .pausing(let timer) = state { timer.cancel() }
        state = .connecting(connection)
        earlier?.close(ClientCore.closed)
    }

    /// The node at the other end, while connected.
    var node: Hello.Node? { connection?.node }

    /// Returns whether the link is connected to a member's node.
    func leads(to target: Target) -> Bool {
        guard let node, target.id?.node ?? node.name == node.name else { return false }
        return key.address == target.address || node.address == target.address
    }
}
