import FlotillaConsensus
import FlotillaKernel
import FlotillaMachine
import FlotillaSimulation
import FlotillaWire

/// Tests of an upgrade: old code writes a log and a snapshot, and new code reads them.
///
/// ```swift
/// let old = try TestCluster(of: OldBank.self)
/// try old.process(.deposit(5))
/// try old.takeSnapshot()
/// try old.process(.deposit(2))
/// #expect(try old.upgrade(to: Bank.self).query(.balance) == 7)
/// ```
extension TestCluster {
    /// Has members write a snapshot of all that is committed. They restore it at their next start, and replay only the
    /// commands that follow.
    ///
    /// - Parameter member: `nil` for all that run.
    /// - Throws: `FlotillaError` with `unsupported` if the state machine has no snapshots.
    public func takeSnapshot(on member: Int? = nil) throws(FlotillaError) {
        for member in member.map({ [$0] }) ?? stage.world.servers(of: 0).map({ $0.host + 1 }) {
            try catchUp(member)
            try stage.caller.takeSnapshot(on: member)
        }
        stage.compareStates()
        try stage.determinism.throwIfMistaken()
    }

    /// Restarts each member in turn with other code, and waits until the cluster runs the highest version of that.
    ///
    /// - Returns: the same cluster, for the commands and queries of the new code.
    /// - Throws: `FlotillaError` with `halted` and the member's own error if the new code can't read the log or the snapshot.
    ///   With `malformed` if it would lose a field of the state, and with `internalError` if it replays the log to another state.
    public func upgrade<Next: StateMachine>(to machine: Next.Type) throws(FlotillaError) -> TestCluster<Next> {
        let old = stage.compareStates()
        try stage.determinism.throwIfMistaken()
        // The test may go back to the old code.
        defer { stage.determinism.forgetMistake() }
        for member in members {
            stop(member)
            install(machine, on: member)
            start(member)
            try catchUp(member)
        }
        try stage.caller.wait("run version \(Next.versions.upperBound)") {
            stage.world.servers(of: 0).allSatisfy { $0.server.machineVersion == Next.versions.upperBound }
        }
        if let old {
            let code = MachineCode(machine, stage.configuration)
            try checkRestore(of: old.state, by: code)
            try stage.determinism.checkReplay(by: code, after: old.code)
        }
        try stage.determinism.throwIfMistaken()
        return TestCluster<Next>(stage)
    }

    /// Real members may have taken a snapshot at any time, even if the test has not.
    private func checkRestore(of state: StoredState, by code: MachineCode) throws(FlotillaError) {
        let lost: [String]
        do { lost = try code.restore(state).lostFields } catch {
            throw FlotillaError(.halted, "\(code.name) would halt at a snapshot of the old code: \(error)")
        }
        guard !lost.isEmpty else { return }
        throw FlotillaError(
            .malformed,
            "\(code.name) loses \(lost.joined(separator: ", ")) of the old state. Keep the old name, or list it in `droppedFields`"
        )
    }

    /// Waits until a member has applied the leader's log as it is now.
    private func catchUp(_ member: Int) throws(FlotillaError) {
        var target: LogIndex?
        var failure: MachineFailure?
        try stage.caller.wait("bring member \(member) up to date") {
            let own = stage.world.servers(of: 0).first { $0.host == member - 1 }?.server
            failure = own?.failure
            if let core = stage.world.leader(of: 0)?.server.core, core.readyToServe {
                target = target ?? core.commitIndex
            }
            guard let own, let target, own.hasMachine else { return failure != nil }
            return failure != nil || own.applied >= target
        }
        if let failure { throw FlotillaError(.halted, "the state machine of member \(member) has failed \(failure)") }
    }
}
