import FlotillaMachine
import FlotillaStorage
import FlotillaWire

/// Creates the state machines of members.
extension Engine {
    package var gate: MachineGate { applyMark.gate }

    /// Registers a member with the `MachineGate`, which must know the member before the member's code runs.
    package func addToGate(_ creation: ServerCreation) {
        guard !creation.clusterName.isCatalogue else { return }
        gate.add(creation.id, uid: creation.uid, isOfApplication: !registry.isProven(creation.machine))
    }

    /// Creates the state machine of a member that is restarting.
    ///
    /// Returns a placeholder state machine and a failure if creation fails, or if the member's code has crashed or
    /// blocked the node. The member then participates in Raft, but applies no entries.
    ///
    /// - Parameter next: The log index to report in the failure if the state machine cannot be created.
    func makeMachineOrFail(for creation: ServerCreation, next: LogIndex) -> (HostedMachine, MachineFailure?) {
        if let poison = applyMark.poisoned.first(where: { $0.uid == creation.uid }) {
            return (AbsentMachine(), MachineFailure(poison, of: creation, next: next))
        }
        do throws(FlotillaError) { return (try makeMachine(for: creation), nil) } catch {
            return (AbsentMachine(), MachineFailure(index: next, message: error.message))
        }
    }

    /// Creates a member's state machine in its initial state.
    func makeMachine(for creation: ServerCreation) throws(FlotillaError) -> HostedMachine {
        try initialize(creation) { [registry] configuration throws(FlotillaError) in
            try registry.makeMachine(named: creation.machine, configuration: configuration)
        }
    }

    /// Creates a member's state machine, and returns a restorer that loads a snapshot into it.
    func makeRestorer(for creation: ServerCreation) throws(FlotillaError) -> MachineRestorer {
        try initialize(creation) { [registry] configuration throws(FlotillaError) in
            try registry.restoreMachine(named: creation.machine, configuration: configuration)
        }
    }

    /// Runs an application's initializer on the spare thread. A new member has no record yet that could be halted, so
    /// each retry of a cluster's creation would otherwise crash a node.
    private func initialize<Value>(
        _ creation: ServerCreation, _ make: @escaping (MachineConfiguration) throws(FlotillaError) -> Value
    ) throws(FlotillaError) -> Value {
        let configuration = MachineConfiguration(cluster: creation.clusterName, settings: creation.machineConfiguration)
        if registry.isProven(creation.machine) { return try make(configuration) }
        let reason = "traps in its initializer; the log output of node \(identity.name) says why"
        var result = Result<Value, FlotillaError>.failure(
            FlotillaError(.invalidArgument, "state machine '\(creation.machine)' \(reason)"))
        _ = isolate(.initialization, of: creation.uid) {
            do throws(FlotillaError) { result = .success(try make(configuration)) } catch { result = .failure(error) }
        }
        return try result.get()
    }
}

extension MachineFailure {
    /// Creates the failure of a member whose code has crashed or blocked its node.
    fileprivate init(_ poison: ApplyMark.Range, of creation: ServerCreation, next: LogIndex) {
        let retry = "`\(command: "flotilla server restart \(creation.id) --retry-apply")` retries"
        let cause = poison.isOverdue ? "was blocked for longer than machineCallLimit" : "has crashed twice"
        guard let entries = poison.entries else {
            self.init(index: next, message: "its node \(cause) in the state machine's code (\(poison.call)); \(retry)")
            return
        }
        let (first, last) = (entries.lowerBound, entries.upperBound)
        let what = first == last ? "entry \(first) was" : "entries \(first) to \(last) were"
        self = MachineFailure(index: first, message: "its node \(cause) while \(what) applied; \(retry)")
            .namingLogCommand(for: creation.clusterName, through: last)
    }

    /// Returns this failure of an entry with the command that shows the entry.
    func namingLogCommand(for cluster: ClusterName, through last: LogIndex? = nil) -> MachineFailure {
        var failure = self
        failure.message +=
            ". `\(command: "flotilla log --cluster \(cluster) --from \(index) --to \(last ?? index)")` shows the entry"
        return failure
    }
}
