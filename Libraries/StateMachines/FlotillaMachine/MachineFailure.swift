import FlotillaWire

/// Why a state machine halted.
@_documentation(visibility: internal)
public struct MachineFailure: Error, Sendable, CustomStringConvertible {
    /// The entry that it could not apply.
    public var index: LogIndex
    /// The reason, for people.
    public var message: String
    /// Whether the code lacks the version that the cluster runs, or a command of that version. Newer or older code may have it.
    public var isOfVersion = false
    /// Index and reason.
    public var description: String { "at index \(index): \(message)" }

    /// A failure with these parts.
    public init(index: LogIndex, message: String, isOfVersion: Bool = false) {
        self.index = index
        self.message = message
        self.isOfVersion = isOfVersion
    }

    /// A failure because the code can't run the version that the cluster runs.
    public init(
        index: LogIndex, needs version: MachineVersion, of versions: ClosedRange<MachineVersion>
    ) {
        let range = "\(versions.lowerBound) to \(versions.upperBound)"
        self.init(
            index: index, message: "the cluster runs version \(version) of the state machine, this node has \(range)",
            isOfVersion: true)
    }

    /// A failure because of an error while a command was applied.
    @usableFromInline
    init(at index: LogIndex, _ error: any Error) {
        self.init(index: index, message: "\(error)", isOfVersion: error is UnreadableCommand)
    }
}

/// This code can't read a command that a leader has accepted.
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
