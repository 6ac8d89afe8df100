import FlotillaWire

/// Why a state machine halted.
@_documentation(visibility: internal)
public struct MachineFailure: Error, Sendable, CustomStringConvertible {
    /// The index of the entry that the state machine could not apply.
    public var index: LogIndex
    /// A human-readable description of the failure.
    public var message: String
    /// Whether the node's code does not support the cluster's state machine version, or cannot decode a command of that
    /// version. A newer or older build may be able to continue.
    public var isOfVersion = false
    /// The log index and the message of the failure.
    public var description: String { "at index \(index): \(message)" }

    /// Creates a failure for the entry at `index`.
    public init(index: LogIndex, message: String, isOfVersion: Bool = false) {
        self.index = index
        self.message = message
        self.isOfVersion = isOfVersion
    }

    /// Creates the failure for a cluster that runs the state machine version `version`, while this node supports only
    /// `versions`.
    public init(
        index: LogIndex, needs version: MachineVersion, of versions: ClosedRange<MachineVersion>
    ) {
        let range = "\(versions.lowerBound) to \(versions.upperBound)"
        self.init(
            index: index, message: "the cluster runs version \(version) of the state machine, this node has \(range)",
            isOfVersion: true)
    }

    /// Creates the failure for an error that was thrown while the command at `index` was being decoded or applied.
    @usableFromInline
    init(at index: LogIndex, _ error: any Error) {
        self.init(index: index, message: "\(error)", isOfVersion: error is UnreadableCommand)
    }
}

/// The error for a command that a leader has validated, but that this node's state machine code cannot decode.
@usableFromInline
struct UnreadableCommand: Error, CustomStringConvertible {
    @usableFromInline let description: String

    @usableFromInline
    init(type: Any.Type, reason: WireError) {
        description =
            "this code can't read a \(String(reflecting: type)) that the cluster has accepted: \(reason.message). "
            + "Nothing is lost: start this node with code that can read it. To change a command, keep its case as it is, "
            + "and add a new case in a new version of the state machine"
    }
}
