import FlotillaWire
import NIOCore

/// A state machine that restores a snapshot from all of its pieces at once. Its host collects them.
@_documentation(visibility: internal)
public protocol WholeSnapshotMachine: StateMachine {
    /// Replaces the state with the one in the pieces. Called instead of `restore(_:)`, on a new machine.
    ///
    /// - Parameter pieces: all pieces of the snapshot, in order. Nothing else refers to them, so you can free one after the other.
    /// - Throws: `WireError` if they are malformed or incomplete. The machine is then discarded.
    mutating func restore(whole pieces: consuming [ByteBuffer]) throws(WireError)
}
