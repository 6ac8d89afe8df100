import FlotillaWire
import NIOCore

/// Restores a machine from a snapshot, on any thread, and hands it over once it is complete. Calls must not overlap.
///
/// Unchecked, because calls follow one another, and nothing else refers to the machine before it is handed over.
@_documentation(visibility: internal)
public final class MachineRestorer: @unchecked Sendable {
    /// `nil` once the machine was handed over or has refused a piece.
    private var machine: HostedMachine?
    private var isComplete = false

    /// Restores into a new machine that nothing else refers to.
    public init(_ machine: sending HostedMachine) { self.machine = machine }

    /// Restores the next piece of the state.
    ///
    /// - Throws: `WireError` if the machine refuses it, and on every later call.
    public func restore(_ piece: ByteBuffer) throws(WireError) {
        let restored = try removeMachine()
        try restored.restore(piece)
        machine = restored
    }

    /// Restores the next piece of the client sessions. They come before the state.
    ///
    /// - Throws: `WireError` if the piece is malformed, and on every later call.
    public func restoreSessions(_ piece: ByteBuffer) throws(WireError) {
        let restored = try removeMachine()
        try restored.restoreSessions(piece)
        machine = restored
    }

    /// The memory of what was restored so far; `nil` if the machine has no estimate.
    package var estimatedMemoryBytes: Int? { machine?.estimatedMemoryBytes }

    /// Frees what was restored so far.
    package func discard() { machine = nil }

    /// Does the work that follows the last piece, so that `finish` is quick. Some machines decode their whole state then.
    package func complete() throws(WireError) {
        guard !isComplete else { return }
        let restored = try removeMachine()
        try restored.finishRestore()
        machine = restored
        isComplete = true
    }

    /// Returns the restored machine.
    ///
    /// - Throws: `WireError` if pieces are missing, one was refused, or the machine was returned before.
    public func finish() throws(WireError) -> sending HostedMachine {
        try complete()
        return try removeMachine()
    }

    private func removeMachine() throws(WireError) -> sending HostedMachine {
        guard let taken = machine else {
            throw WireError(.malformed, "the machine was refused or handed over before")
        }
        machine = nil
        // Safe, because no reference is left here.
        nonisolated(unsafe) let free = taken
        return free
    }
}
