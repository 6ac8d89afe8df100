import NIOCore

/// Limits TLS handshakes to a quarter of an event loop's time, because any unauthenticated peer can start a handshake.
///
/// Each handshake step delays the next step by four times its own duration. A successful handshake refunds its delays,
/// so legitimate clients that all reconnect together are served at full speed.
struct HandshakeBudget {
    private static let factor = 4
    /// The maximum time credit that the budget accumulates while no handshake runs, or from the refunds for successful
    /// handshakes. The credit lets a short burst of handshake steps run without delay.
    static let savings = TimeAmount.milliseconds(20)

    /// The earliest time at which the next handshake step may start.
    private(set) var next: NIODeadline

    init(at now: NIODeadline) { next = now }

    /// Charges the budget for a handshake step that took `time` and finished at `now`.
    mutating func spend(_ time: TimeAmount, at now: NIODeadline) {
        next = max(next, now - Self.savings) + time * Self.factor
    }

    /// Refunds the charges of a successful handshake whose steps took `time` in total.
    mutating func giveBack(_ time: TimeAmount, at now: NIODeadline) {
        next = max(next - time * Self.factor, now - Self.savings)
    }
}
