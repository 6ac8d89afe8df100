/// How a client calls the `Aux` value of a state machine, which is auxiliary state that is local to one member and not
/// replicated.
package enum AuxCall: UInt8, Sendable, CaseIterable {
    /// Sends a command without waiting for a reply.
    case tell = 0
    /// Sends a command and waits for the reply.
    case ask = 1
    /// As `ask`, but the member first applies every command that was acknowledged before the call, as for a consistent
    /// query.
    case askConsistently = 2
}
