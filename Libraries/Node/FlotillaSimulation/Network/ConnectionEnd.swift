import DequeModule
import NIOCore

/// The owner of one end of a connection: a node process or a client.
package protocol Party: AnyObject {
    /// Whether the process or client has terminated and can no longer receive data.
    var isGone: Bool { get }
    /// Called when bytes arrive. They come in order, but may be split at any point.
    func received(_ bytes: ByteBuffer, on end: ConnectionEnd)
    /// Called when the socket's buffers have accepted bytes that were waiting to be sent.
    func socketDrained(_ end: ConnectionEnd)
    /// Called when the connection has been closed by the other side or reset.
    func closed(_ end: ConnectionEnd, reason: String)
}

extension Party {
    /// Does nothing by default, because simulated clients ignore backpressure.
    package func socketDrained(_ end: ConnectionEnd) {}
}

/// One end of a connection, with the data in flight to it.
package final class ConnectionEnd {
    /// An item in flight to one end of a connection: data or a close notification.
    enum Cargo {
        case bytes(ByteBuffer)
        /// The other side has closed the connection. No data follows this item.
        case end(reason: String)
    }

    /// The number of the host that the end is on.
    package let host: Int
    /// Identifies the connection. Numbers are assigned in order of creation.
    package let number: UInt64
    /// The process or client that owns this end, or `nil` once the end is closed or the owner has terminated.
    package internal(set) var party: (any Party)?
    /// A number that uniquely identifies this end among the ends of all connections.
    package let key: UInt64

    /// The opposite end. The reference is cleared some time after both are closed.
    var other: ConnectionEnd?
    /// Whether this side may still send and receive.
    var isOpen = true
    var arriving: Deque<(time: UInt64, cargo: Cargo)> = []
    /// The number of bytes that have been sent to this end and have not arrived yet.
    var arrivingBytes = 0
    /// Whether the delivery of the first item of `arriving` is scheduled.
    var isPlanned = false
    /// The arrival time of the data sent last. Later data arrives no earlier.
    var lastArrival: UInt64 = 0

    init(host: Int, number: UInt64, isDialler: Bool, party: any Party) {
        self.host = host
        self.number = number
        key = number * 2 + (isDialler ? 1 : 0)
        self.party = party
    }

    /// The number of the host at the other end of the connection.
    package var peerHost: Int? { other?.host }
}
