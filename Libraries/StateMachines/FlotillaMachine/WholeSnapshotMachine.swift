import FlotillaWire
import NIOCore

/// A state machine that restores a snapshot from all of its chunks in one call. `MachineHost` collects the chunks.
@_documentation(visibility: internal)
public protocol WholeSnapshotMachine: StateMachine {
    /// Replaces the state with the state in a snapshot. Called on a newly created state machine, instead of
    /// `restore(_:)`.
    ///
    /// - Parameter pieces: All chunks of the snapshot, in order. Nothing else references the chunks, so you can free
    ///   each chunk after reading it.
    /// - Throws: `WireError` if the chunks are malformed or incomplete. The state machine is then discarded.
    mutating func restore(whole pieces: consuming [ByteBuffer]) throws(WireError)
}
