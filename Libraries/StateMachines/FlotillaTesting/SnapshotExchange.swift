import FlotillaMachine
import FlotillaWire

/// Checks that the old and the new code of a state machine can load each other's snapshots.
///
/// The old code loads a snapshot of the new code after a rollback, and also during a rolling upgrade, when an upgraded
/// leader sends a snapshot to a lagging member. Each method takes a state that the old code has encoded.
struct SnapshotExchange {
    private static let rollbackAdvice =
        "Keep writing the old fields with their old names and types. To remove a field, first deploy a version that "
        + "resets the field to its initial value and stops using it. To accept a one-way change, pass "
        + "`checksRollback: false`"

    let old: MachineCode
    let new: MachineCode

    /// Checks that the new code loads the state and knows all of its fields.
    ///
    /// - Parameter isRollback: whether the cluster has run `new` before. Such code cannot have listed later fields in
    ///   `droppedFields`, so it may discard fields that still have their initial values.
    func checkUpgrade(of state: StoredState, isRollback: Bool) throws(FlotillaError) {
        let lost: [String]
        do { lost = try new.restore(state).lostFields?.descriptions ?? [] } catch {
            throw FlotillaError(.halted, "\(new.name) would halt at a snapshot of the old code: \(error)")
        }
        // In a rollback, the installed code may discard unknown fields if no data is lost, which means that the
        // previous code recovers the original state from the installed code's snapshot.
        if lost.isEmpty || isRollback && (try? old.rewrite(new.rewrite(state))) == state { return }
        throw FlotillaError(
            .malformed,
            "\(new.name) loses \(lost.joined(separator: ", ")) of the old state. Keep a renamed field's old name in "
                + "CodingKeys, or list the field in `droppedFields` to discard its data")
    }

    /// Checks that the old code recovers the same state from a snapshot that the new code has written.
    func checkRollback(of state: StoredState) throws(FlotillaError) {
        // Skip the check if the new code cannot load the state, because the new code then never writes a snapshot of
        // that state. `checkUpgrade` reports the failure to load.
        guard let upgraded = try? new.rewrite(state) else { return }
        let found: ValueDifference?
        do {
            // Ignore absent values. If the new code has dropped an optional field, the old code loads that field as
            // `nil`, which the old code has to handle anyway.
            found = try old.difference(between: state, and: old.rewrite(upgraded), ignoresAbsent: true)
        } catch {
            throw FlotillaError(
                .halted,
                "after a rollback, \(old.name) would halt at a snapshot of the new code (\(error)). \(Self.rollbackAdvice)"
            )
        }
        guard let found else { return }
        throw FlotillaError(
            .malformed,
            "after a rollback, \(old.name) would load a different state from a snapshot of the new code (\(found)). "
                + Self.rollbackAdvice)
    }

    /// Checks that a member loses no data if it loads a new snapshot with the old code, and is upgraded afterwards.
    func checkRoundTrip(of state: StoredState) throws(FlotillaError) {
        // Skip the check if a snapshot cannot be loaded, because the member would then halt instead of losing data.
        guard let upgraded = try? new.rewrite(state),
            let found = try? new.difference(between: upgraded, and: new.rewrite(old.rewrite(upgraded)))
        else { return }
        throw FlotillaError(
            .malformed,
            "during a rolling upgrade or a rollback, \(old.name) would lose data from a snapshot of the new code "
                + "(\(found)). Add a version, and move data to new fields only when handling `versionChanged`")
    }
}

extension MachineCode {
    /// Loads a snapshot with this state machine code, and returns a new snapshot of the loaded state.
    fileprivate func rewrite(_ state: StoredState) throws -> StoredState {
        try StoredState(of: restore(state)) ?? state
    }

    /// Compares two snapshots that this state machine code has written. Returns `nil` if the state machine's snapshots
    /// are not comparable.
    fileprivate func difference(
        between left: StoredState, and right: StoredState, ignoresAbsent: Bool = false
    ) throws -> ValueDifference? {
        guard left != right, case let machine = try restore(left), machine.hasComparableSnapshots else { return nil }
        return ValueDifference.first(
            between: state(machine), and: state(try restore(right)), ignoresAbsent: ignoresAbsent)
    }
}
