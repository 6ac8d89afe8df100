/// The facts about a member's state machine that the `LogStore` needs.
package struct MachineStatus {
    /// Whether the state machine is loaded, has not halted, and can be expected to encode its state.
    let canSnapshot: Bool
    /// The number of bytes that the member will apply before its next snapshot, or `nil` if no snapshot is expected.
    let bytesToSnapshot: Int?
    let isRestoring: Bool
    /// Whether an operator has stopped the member.
    let isStopped: Bool
    /// Whether the state machine has applied all entries that it had applied before the last restart.
    let hasReplayedLog: Bool
    /// Whether the state has become much smaller since the last snapshot.
    let hasShrunk: Bool

    package init(
        canSnapshot: Bool, bytesToSnapshot: Int?, isRestoring: Bool, isStopped: Bool, hasReplayedLog: Bool,
        hasShrunk: Bool
    ) {
        self.canSnapshot = canSnapshot
        self.bytesToSnapshot = bytesToSnapshot
        self.isRestoring = isRestoring
        self.isStopped = isStopped
        self.hasReplayedLog = hasReplayedLog
        self.hasShrunk = hasShrunk
    }
}
