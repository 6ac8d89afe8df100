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
    /// Takes a snapshot that includes all committed commands.
    ///
    /// At its next start, a member loads the snapshot and replays only later commands.
    ///
    /// - Parameter member: The member that takes the snapshot, or `nil` for all running members.
    /// - Throws: `FlotillaError` with `unsupported` if the state machine has no snapshots.
    public func takeSnapshot(on member: Int? = nil) throws(FlotillaError) {
        for member in member.map({ [$0] }) ?? stage.world.servers(of: 0).map({ $0.host + 1 }) {
            try catchUp(member)
            try stage.caller.takeSnapshot(on: member)
        }
        stage.compareStates()
        try stage.determinism.throwIfMistaken()
    }

    /// Performs a rolling upgrade to new code, and waits until the highest version of that code is active.
    ///
    /// The method checks that the new code loads the old state, and that replaying the log gives the same states and
    /// replies as before. Unless the new code adds a version, the method also checks a rollback, in which the old code
    /// loads snapshots of the new code. These checks require `comparesMembers`, and cover only the commands that the test
    /// has already sent.
    ///
    /// - Returns: The same cluster, with the command and query types of the new code.
    /// - Throws: `FlotillaError` with `halted` if a log or a snapshot cannot be decoded, with `malformed` if the upgrade or
    ///   a rollback would lose data, and with `internalError` if the replay gives a different state or reply.
    public func upgrade<Next: StateMachine>(to machine: Next.Type) throws(FlotillaError) -> TestCluster<Next> {
        try performUpgrade(to: machine, rollbackCheck: .unlessVersionIsAdded)
    }

    /// Performs a rolling upgrade as `upgrade(to:)` does, and lets you choose whether a rollback is checked.
    ///
    /// - Parameters:
    ///   - machine: The new code.
    ///   - checksRollback: Pass `false` for a deliberate one-way change, to skip all checks in which the old code loads a
    ///     new snapshot. Pass `true` if the new code adds a version, to check a rollback before that version is active.
    /// - Returns: The same cluster, with the command and query types of the new code.
    /// - Throws: The same errors as `upgrade(to:)`.
    public func upgrade<Next: StateMachine>(
        to machine: Next.Type, checksRollback: Bool
    ) throws(FlotillaError) -> TestCluster<Next> {
        try performUpgrade(to: machine, rollbackCheck: checksRollback ? .always : .never)
    }

    /// Restarts one member with new code, while the other members keep the old code.
    ///
    /// Use this method to test the middle of a rolling upgrade, in which a new version is not active yet.
    ///
    /// - Returns: The same cluster, with the command and query types of the new code.
    /// - Throws: `FlotillaError` with `halted` if the member cannot decode its log or its snapshot.
    @discardableResult
    public func upgrade<Next: StateMachine>(
        member: Int, to machine: Next.Type
    ) throws(FlotillaError) -> TestCluster<Next> {
        stop(member)
        install(machine, on: member)
        start(member)
        try catchUp(member)
        return TestCluster<Next>(stage)
    }

    private enum RollbackCheck { case always, unlessVersionIsAdded, never }

    private func performUpgrade<Next: StateMachine>(
        to machine: Next.Type, rollbackCheck: RollbackCheck
    ) throws(FlotillaError) -> TestCluster<Next> {
        let code = MachineCode(machine, stage.configuration)
        let isRollback = stage.determinism.hasRun(code)
        let old = stage.compareStates()
        try stage.determinism.throwIfMistaken()
        // On return, clear any difference that the determinism check has recorded, because the test may catch the error
        // and continue with the old code.
        defer { stage.determinism.forgetMistake() }
        for member in members { try upgrade(member: member, to: machine) }
        try stage.caller.wait("run version \(Next.versions.upperBound)") {
            stage.world.servers(of: 0).allSatisfy { $0.server.machineVersion == Next.versions.upperBound }
        }
        if let old {
            // Always check that snapshots are compatible, even if the test has taken none, because real members can
            // take a snapshot at any time.
            let exchange = SnapshotExchange(old: old.code, new: code)
            try exchange.checkUpgrade(of: old.state, isRollback: isRollback)
            try stage.determinism.checkReplay(by: code, after: old.code, isRollback: isRollback)
            try checkOldCode(in: exchange, latest: old.state, rollbackCheck)
        }
        try stage.determinism.throwIfMistaken()
        return TestCluster<Next>(stage)
    }

    /// Checks how the old code loads the new code's snapshots of the states that the test has reached.
    private func checkOldCode(
        in exchange: SnapshotExchange, latest: StoredState, _ check: RollbackCheck
    ) throws(FlotillaError) {
        guard check != .never else { return }
        let addsVersion = exchange.new.versions.upperBound > exchange.old.versions.upperBound
        for state in [latest] + stage.determinism.earlierStates(of: exchange.old) {
            if check == .always || !addsVersion { try exchange.checkRollback(of: state) }
            try exchange.checkRoundTrip(of: state)
        }
    }

    /// Waits until `member` has applied all entries that the leader has committed so far. Throws if the member halts.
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
