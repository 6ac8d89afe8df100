import FlotillaMachine
import FlotillaStorage
import FlotillaWire

/// Creates the state machines of members.
extension Kernel {
    package var gate: MachineGate { applyMark.gate }

    /// Registers a member with the `MachineGate`, which must know the member before the member's code runs.
    func addToGate(_ creation: ServerCreation) {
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
            return (AbsentMachine(), MachineFailure(poison, of: creation.id, next: next))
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
    fileprivate init(_ poison: ApplyMark.Range, of server: ServerID, next: LogIndex) {
        let command = "`\(command: "flotilla server restart \(server) --retry-apply")`"
        guard poison.isOfEntries else {
            let cause = poison.isOverdue ? "was blocked for longer than machineCallLimit" : "has crashed twice"
            self.init(
                index: next,
                message: "its node \(cause) in the state machine's code (\(poison.call)); \(command) retries")
            return
        }
        let (first, last) = (poison.indexes.lowerBound, poison.indexes.upperBound)
        self.init(
            index: first,
            message:
                "its node has crashed twice while entries \(first) to \(last) were applied; \(command) retries them")
    }
}
