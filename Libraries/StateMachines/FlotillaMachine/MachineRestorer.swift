import FlotillaWire
import NIOCore

/// Restores a state machine from a snapshot on any thread, and returns the state machine from `finish()`. Calls must
/// not overlap.
///
/// The type is `@unchecked Sendable` because its calls are sequential, and nothing else references the state machine
/// until `finish()` returns it.
package final class MachineRestorer: @unchecked Sendable {
    /// The state machine that is being restored, or `nil` after it has been returned, been discarded or rejected a
    /// chunk.
    private var machine: HostedMachine?
    private var isComplete = false

    /// Creates a restorer for a new state machine that nothing else references.
    package init(_ machine: sending HostedMachine) { self.machine = machine }

    /// Restores the next chunk of the state.
    ///
    /// - Throws: `WireError` if the state machine rejects the chunk. Every later call then throws too.
    package func restore(_ piece: ByteBuffer) throws(WireError) {
        let restored = try removeMachine()
        try restored.restore(piece)
        machine = restored
    }

    /// Restores the next chunk of the session table. Session chunks precede the chunks of the state.
    ///
    /// - Throws: `WireError` if the chunk is malformed. Every later call then throws too.
    package func restoreSessions(_ piece: ByteBuffer) throws(WireError) {
        let restored = try removeMachine()
        try restored.restoreSessions(piece)
        machine = restored
    }

    /// The estimated memory use of the partially restored state, or `nil` if the state machine provides no estimate.
    package var estimatedMemoryBytes: Int? { machine?.estimatedMemoryBytes }

    /// Frees the partially restored state machine.
    package func discard() { machine = nil }

    /// Completes the restore after the last chunk, so that `finish()` returns quickly. Some state machines decode their
    /// whole state in this step.
    package func complete() throws(WireError) {
        guard !isComplete else { return }
        let restored = try removeMachine()
        try restored.finishRestore()
        machine = restored
        isComplete = true
    }

    /// The fields that the restore has discarded.
    package var lostFields: LostFields? { machine?.lostFields }

    /// Returns the restored state machine.
    ///
    /// - Throws: `WireError` if chunks are missing, if a chunk was rejected, or if the state machine has already been
    ///   returned.
    package func finish() throws(WireError) -> sending HostedMachine {
        try complete()
        return try removeMachine()
    }

    private func removeMachine() throws(WireError) -> sending HostedMachine {
        guard let taken = machine else {
            throw WireError(.malformed, "the machine was refused or handed over before")
        }
        machine = nil
        // Sending the state machine is safe, because the restorer has just dropped its only reference.
        nonisolated(unsafe) let free = taken
        return free
    }
}
