import FlotillaText
import FlotillaWire

/// Decides whether the state that a node has loaded from an archived snapshot is complete.
///
/// An application's `CodableMachine` may have added or dropped a field since the backup. A node accepts such a snapshot when it restarts, so a restore accepts it too, with a warning.
struct RestoredStateCheck {
    private let machine: String
    private let mayDiffer: Bool
    /// The warning about the fields that the node has discarded, if there are any.
    let warning: String?

    /// Creates the check for a member that has loaded the snapshot.
    init(machine: String, of member: NodeOverview.Server?) {
        let count = member?["unknown_fields_total"]
        self.machine = machine
        mayDiffer = count != nil
        let names = member.flatMap { $0.note.isEmpty ? nil : $0.note } ?? "the node's log output names them"
        warning =
            count ?? 0 == 0
            ? nil
            : "warning: the backup has fields that the state machine \(machine) does not have, so their values are not "
                + "restored (\(VisibleText.line(names))). To keep them, restore onto code that has these fields"
    }

    /// Returns a warning about a state whose encoding differs from the snapshot, or `nil` if `warning` already explains
    /// the difference. Throws if data may be missing.
    func warning(about difference: String) throws -> String? {
        guard mayDiffer else { throw ArchiveError(.different, difference) }
        guard warning == nil else { return nil }
        return "warning: \(difference). This is expected if the fields of \(machine) have changed since the backup"
    }
}
