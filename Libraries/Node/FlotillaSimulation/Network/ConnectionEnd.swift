import DequeModule
import NIOCore

/// The owner of one end of a connection: a node process or a client.
package protocol Party: AnyObject {
    /// Whether it has ended and receives nothing any more.
    var isGone: Bool { get }
    /// Called when bytes arrive. They come in order, but may be split at any point.
    func received(_ bytes: ByteBuffer, on end: ConnectionEnd)
    /// Called when the socket has taken bytes that had to wait.
    func socketDrained(_ end: ConnectionEnd)
    /// The connection is gone.
    func closed(_ end: ConnectionEnd, reason: String)
}

extension Party {
    /// Clients send without a limit.
    package func socketDrained(_ end: ConnectionEnd) {}
}

/// One end of a connection, with the data in flight to it.
package final class ConnectionEnd {
    /// What travels towards an end.
    enum Cargo {
        case bytes(ByteBuffer)
        /// The other side has closed. Nothing follows.
        case end(reason: String)
    }

    /// The number of the host that the end is on.
    package let host: Int
    /// Identifies the connection. Numbers are assigned in order of creation.
    package let number: UInt64
    /// The owner; `nil` once the end is closed or its owner is gone.
    package internal(set) var party: (any Party)?
    /// Uniquely identifies this end.
    package let key: UInt64

    /// The opposite end. The reference is cleared some time after both are closed.
    var other: ConnectionEnd?
    /// Whether this side may still send and receive.
    var isOpen = true
    var arriving: Deque<(time: UInt64, cargo: Cargo)> = []
    /// How many bytes were sent to this end, and have not arrived.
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

    /// The host at the other side.
    package var peerHost: Int? { other?.host }
}
