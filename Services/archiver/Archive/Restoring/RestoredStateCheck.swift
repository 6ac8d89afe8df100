import FlotillaMachine
import FlotillaMachines

/// Decides whether the state that a node has loaded from an archived snapshot is complete.
///
/// A built-in state machine always encodes a state in the same way. An application's code may have added or dropped a field
/// since the backup, so its state is rejected only if the node had to discard unknown fields.
struct RestoredStateCheck {
    private let machine: String
    private let mayDiffer: Bool

    /// Creates the check for a member that has loaded the snapshot.
    ///
    /// - Parameter unknownFields: how many fields the node discarded, or `nil` if the node does not report that number.
    /// - Throws: `ArchiveError` with `different` if the node discarded fields.
    init(machine: String, unknownFields: UInt64?) throws {
        guard unknownFields ?? 0 == 0 else {
            throw ArchiveError(
                .different,
                "the backup has fields that the state machine \(machine) does not have; the node's log names them. "
                    + "Restore onto code that has these fields, or that lists them in droppedFields")
        }
        self.machine = machine
        mayDiffer = unknownFields != nil && MachineRegistry.shipped.versions(of: machine) == nil
    }

    /// Returns a warning about a state whose encoding differs from the snapshot, or throws if data may be missing.
    func warning(about difference: String) throws -> String {
        guard mayDiffer else { throw ArchiveError(.different, difference) }
        return "warning: \(difference). This is expected if the fields of \(machine) have changed since the backup"
    }
}
