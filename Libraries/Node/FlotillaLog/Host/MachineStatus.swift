/// What the log needs to know about a server's state machine.
package struct MachineStatus {
    /// Whether the state machine is loaded, has not halted, and can be expected to encode its state.
    let canSnapshot: Bool
    /// How many more bytes the server applies before its next snapshot; `nil` if no snapshot can be expected.
    let bytesToSnapshot: Int?
    let isRestoring: Bool
    /// Whether an operator has stopped the server.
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
