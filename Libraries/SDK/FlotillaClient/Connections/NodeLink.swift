import FlotillaWire
import NIOCore

/// One of the connections to an address.
struct LinkKey: Hashable {
    var address: NodeAddress
    var lane: Int
}

/// A connection to a node that is opened again after it was lost. Only used on the client's event loop.
final class NodeLink {
    enum State {
        /// Not connected, and no attempt is scheduled.
        case idle
        /// Opening the connection, or waiting for the node's welcome.
        case connecting(NodeConnection)
        case ready(NodeConnection)
        /// Waits before the next attempt.
        case pausing(Scheduled<Void>)
        /// The client was shut down.
        case closed
    }

    let key: LinkKey
    var state = State.idle
    var backOff: BackOff
    /// The node that was last connected here; `nil` before the first one.
    var lastNode: NodeID?
    /// Whether a connection to this address has ever worked. Otherwise the node may be behind a load balancer.
    var wasReachedDirectly = false
    /// Whether the node is sending its list of nodes, and when it has last sent one.
    var isListingNodes = false
    var nodesListedAt: NIODeadline?
    /// Requests that wait for the connection.
    var waiting: [PendingRequest] = []
    /// Why the last attempt failed or the last connection was lost; `nil` while connected, and before the first
    /// failure.
    var lastError: FlotillaError?
    /// Whether it would fail again, as one of the two sides does not allow it.
    var isRefused = false
    /// The refusal that was logged last; `nil` if there was none since the link was connected.
    var loggedRefusal: FlotillaError?
    /// When the last attempt to connect failed; `nil` if it did not.
    var failedAt: NIODeadline?

    init(key: LinkKey, backOff: BackOff) {
        self.key = key
        self.backOff = backOff
    }

    /// The connection, once the node has sent its welcome.
    var connection: NodeConnection? {
        if case .ready(let connection) = state { connection } else { nil }
    }

    /// The connection that is being opened.
    var attempt: NodeConnection? {
        if case .connecting(let connection) = state { connection } else { nil }
    }

    /// The node at the other end, while connected.
    var node: Hello.Node? { connection?.node }
}
