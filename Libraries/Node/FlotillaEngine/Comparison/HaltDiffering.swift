/// A policy that determines which members stop serving when their replies or their state diverge from their cluster.
///
/// Such a member continues to store log entries and to vote until it is rebuilt from another member's snapshot.
public enum HaltDiffering: String, Sendable, CaseIterable {
    /// Halts a diverging member only if it runs a built-in state machine.
    case shipped
    /// Halts every diverging member. This is the default.
    case all
    /// Reports divergence without halting any member.
    case none
}
