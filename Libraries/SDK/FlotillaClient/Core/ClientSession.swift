import FlotillaWire
import NIOCore

/// The client's side of a session. Assigns each command a serial number, by which the cluster deduplicates commands,
/// and tracks which serial numbers are open.
///
/// A serial number is *open* until the client no longer needs the command's reply. The cluster keeps replies only for
/// open serial numbers.
struct ClientSession {
    /// The size of the sliding window that contains all serial numbers whose replies are still needed.
    static let window = Limits.openCommandsPerSession

    /// The session ID that the cluster assigned.
    let id: UInt64
    /// A number for the session that is unique within the client. `id` is not sufficient, because a cluster that was
    /// deleted and recreated can reuse an ID.
    let number: UInt64
    private(set) var lowestOpen: UInt64 = 1
    private var next: UInt64 = 1
    /// A ring of bits, one for each serial number in the window. A bit is set if its serial number is above
    /// `lowestOpen` and already closed.
    private var closed = [UInt64](repeating: 0, count: Int(window) / 64)

    init(id: UInt64, number: UInt64 = 1) {
        self.id = id
        self.number = number
    }

    /// The number of serial numbers that can be allocated before the window is full.
    var room: Int { Int(Self.window - (next - lowestOpen)) }

    /// Allocates the next serial number. The session must be below its limit of open serial numbers.
    mutating func allocateSerial() -> CommandPrefix.Session {
        precondition(room > 0, "a session gives out more serials than may be open")
        defer { next += 1 }
        return CommandPrefix.Session(id: id, serial: next, lowestOpenSerial: lowestOpen)
    }

    /// Marks a serial number as closed, because the client no longer needs the command's reply, and advances the window
    /// if possible.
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
    /// The open session, or `nil` before a session is opened and after it has expired.
    var current: ClientSession?
    /// Whether a request to open a session is in flight, or the client is waiting to retry that request.
    var isOpening = false
    /// Why the last attempt to open a session failed.
    var refusal: FlotillaError?
    var backOff = BackOff(minimum: .milliseconds(4), maximum: .milliseconds(200))
    /// How long the cluster keeps the session without a keep-alive.
    var lease = TimeAmount.zero
    var life = SessionLife()
    /// Whether the leader must be sent a keep-alive.
    var keepAliveIsDue = false
    /// The leader that acknowledged the last keep-alive, and therefore knows over which connection to send the
    /// session's messages.
    var attachedTo: ServerUID?
    /// Whether a keep-alive was sent and not answered yet.
    var isSendingKeepAlive = false
    /// Whether the client's shutdown must leave the session open, because a closure may still be running under one of
    /// the session's locks.
    var mustOutliveClient = false
    /// The log index of the session's last `leave` command, which unsubscribed it from the cluster's queue state
    /// machine.
    var leftQueueAt = LogIndex.zero
    /// Whether the member on the client's home node still needs a keep-alive to learn the session's connection.
    var mustAttachAtHome = false

    /// Returns whether the open session has this `ClientSession.number`. The session ID cannot be used for this check,
    /// because another cluster with the same name can reuse the ID.
    func isCurrent(_ session: UInt64) -> Bool { current?.number == session }

    /// Marks a command's serial number as closed, if the command belongs to the current session.
    ///
    /// - Parameter session: The `ClientSession.number` of the command's session.
    mutating func close(_ serial: UInt64, of session: UInt64) {
        if current?.number == session { current?.close(serial) }
    }
}
