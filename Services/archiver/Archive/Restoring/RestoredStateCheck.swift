import FlotillaMachine
import FlotillaMachines

/// Decides whether a restored state is acceptable although its encoding differs from the archived snapshot.
///
/// A built-in state machine always encodes a state in the same way. An application's code may have added or dropped a field
/// since the backup, so its state is rejected only if the node had to discard unknown fields.
struct RestoredStateCheck {
    let machine: String
    /// Describes the two states that differ.
    let difference: String

    /// - Parameter unknownFields: how many fields the node discarded, or `nil` if the node does not report that number.
    /// - Returns: a warning for the operator.
    /// - Throws: `ArchiveError` with `different` if data may be missing.
    func accept(unknownFields: UInt64?) throws -> String {
        guard MachineRegistry.shipped.versions(of: machine) == nil, let unknownFields else {
            throw ArchiveError(.different, difference)
        }
        guard unknownFields == 0 else {
            throw ArchiveError(
                .different,
                "\(difference). The node's log names fields of the backup that \(machine) does not have. Restore onto "
                    + "code that has these fields, or that lists them in droppedFields")
        }
        return "warning: \(difference). This is expected if the fields of \(machine) have changed since the backup"
    }
}
