/// A policy that determines when a cluster switches to a newer version of its state machine.
public enum MachineUpgrade: String, Sendable, CaseIterable {
    /// Switches when the nodes of all members have reported support for the version, so every member can continue to
    /// apply commands. This is the default.
    case all
    /// Switches as soon as the leader supports the version, without checking for a majority.
    ///
    /// Members without support continue to store log entries, but stop applying them until their nodes are upgraded.
    case quorum
    /// Switches when all members support the version and an operator has approved it with `flotilla upgrade finish`.
    ///
    /// Until then, every node can be rolled back to the previous release.
    case manual
}
