import FlotillaWire
import NIOCore

/// The client's side of a session: gives each command its serial, and knows which serials are open.
///
/// A serial is open until the client has no more need for the command's reply. The cluster keeps replies for open
/// serials only.
struct ClientSession {
    /// All open serials lie in a window of this size.
    static let window = Limits.openCommandsPerSession

    /// The number of the session in its cluster.
    let id: UInt64
    /// The client's own number for the session. A cluster that was deleted and started again may use the same `id`
    /// again.
    let number: UInt64
    private(set) var lowestOpen: UInt64 = 1
    private var next: UInt64 = 1
    /// One bit for each serial of the window, set if a serial above `lowestOpen` is closed.
    private var closed = [UInt64](repeating: 0, count: Int(window) / 64)

    init(id: UInt64, number: UInt64 = 1) {
        self.id = id
        self.number = number
    }

    /// How many more serials can be given out now.
    var room: Int { Int(Self.window - (next - lowestOpen)) }

    /// Allocates the next serial number. The session must be below its limit of open serial numbers.
    mutating func allocateSerial() -> CommandPrefix.Session {
        precondition(room > 0, "a session gives out more serials than may be open")
        defer { next += 1 }
        return CommandPrefix.Session(id: id, serial: next, lowestOpenSerial: lowestOpen)
    }

    /// Closes an open serial, since nobody needs the reply any more.
    mutating func close(_ serial: UInt64) {
        precondition(serial >= lowestOpen && serial < next, "serial \(serial) of a session is not open")
        guard serial == lowestOpen else {
            setClosed(serial, true)
            return
        }
        lowestOpen += 1
        while lowestOpen < next, isClosed(lowestOpen) {
            setClosed(lowestOpen, false)
            lowestOpen += 1
        }
    }

    private func isClosed(_ serial: UInt64) -> Bool {
        let place = Int(serial % Self.window)
        return closed[place / 64] & (1 << (place % 64)) != 0
    }

    private mutating func setClosed(_ serial: UInt64, _ value: Bool) {
        let place = Int(serial % Self.window)
        let bit: UInt64 = 1 << (place % 64)
        if value { closed[place / 64] |= bit } else { closed[place / 64] &= ~bit }
    }
}

/// The state of the client's session with one cluster.
struct SessionState {
    /// `nil` until a session is open, and after it has ended.
    var current: ClientSession?
    /// Whether the client is asking for a session, or pauses before it asks again.
    var isOpening = false
    /// Why the last attempt to open a session failed.
    var refusal: FlotillaError?
    var backOff = BackOff(minimum: .milliseconds(4), maximum: .milliseconds(200))
    /// How long the cluster keeps the session without a keep-alive.
    var lease = TimeAmount.zero
    var life = SessionLife()
    /// Whether the leader must be sent a keep-alive.
    var keepAliveIsDue = false
    /// The leader that has answered the last keep-alive, and so knows the client's connection.
    var attachedTo: ServerUID?
    /// Whether a keep-alive was sent and not answered yet.
    var isSendingKeepAlive = false
    /// Whether a shutdown of the client must not end the session, since work under it may still run.
    var mustOutliveClient = false
    /// The index at which the session has last left the cluster's queue.
    var leftQueueAt = LogIndex.zero
    /// Whether the member on the client's own node must still be told about the session.
    var mustAttachAtHome = false

    /// Whether the session with this `ClientSession.number` is open. Its `id` does not tell, since another cluster of the
    /// same name may use that too.
    func isCurrent(_ session: UInt64) -> Bool { current?.number == session }

    /// Closes a serial, unless its session is not the current one any more.
    ///
    /// - Parameter session: `ClientSession.number`.
    mutating func close(_ serial: UInt64, of session: UInt64) {
        if current?.number == session { current?.close(serial) }
    }
}
