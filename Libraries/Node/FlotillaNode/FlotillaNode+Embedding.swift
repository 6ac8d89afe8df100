import FlotillaKernel
import FlotillaMachine
import FlotillaWire

/// What only the process that contains the node can do.
extension FlotillaNode {
    /// Returns the address that the node listens on. Waits until it serves, even if `run` was not called yet.
    ///
    /// - Throws: the error that `run` has thrown; `FlotillaError` with `shuttingDown` if the node was stopped;
    ///   `CancellationError`.
    public func address() async throws -> NodeAddress { try await handle.address() }

    /// Runs a closure on the state of a state machine on this node. Waits until the node serves.
    ///
    /// ```swift
    /// let keys = try await node.query(name, of: KeyValue.self) { machine, _ in machine.overview }
    /// ```
    ///
    /// The closure runs on the node's event loop, where everything else of the node waits for it, so it must be quick.
    /// It sees the state of this node's member. With `consistent`, that includes every command that was acknowledged
    /// before the call, whichever node leads.
    ///
    /// - Parameters:
    ///   - cluster: a cluster that has a member on this node.
    ///   - machine: the type that the node has registered for the cluster's machine.
    ///   - consistency: how fresh the state must be; linearizable by default. With `leader`, this node's member must
    ///     lead.
    ///   - timeout: how long the node may wait for that; 5 seconds by default.
    /// - Throws: what the closure throws, or `FlotillaError`:
    ///   - `unknownCluster` if the node has no member of the cluster;
    ///   - `notLeader` if the member does not lead, or with `consistent`, if no leader was known in time;
    ///   - `timeout` if no majority has answered in time;
    ///   - `halted` if the machine has failed, and `busy` while it is being restored from a snapshot;
    ///   - `invalidArgument` if the machine has another type;
    ///   - `shuttingDown` if the node stops.
    public func query<Machine: StateMachine, Answer: Sendable>(
        _ cluster: ClusterName, of machine: Machine.Type = Machine.self, consistency: QueryConsistency = .consistent,
        timeout: Duration = .seconds(5), _ body: @escaping @Sendable (Machine, QueryContext) throws -> Answer
    ) async throws -> Answer {
        _ = try await address()
        let deadline = ContinuousClock.now + timeout
        while true {
            let patience = max(.zero, deadline - .now)
            let result = try await queryState(of: cluster, consistency, patience: patience) { hosted, context in
                guard let host = hosted as? MachineHost<Machine> else {
                    throw FlotillaError(
                        .invalidArgument, "the state machine of \(cluster) is not of type \(Machine.self)")
                }
                return try body(host.state, context)
            }
            switch result {
            case .success(let answer): return answer
            case .failure(let refusal):
                guard refusal.code == .notLeader, consistency == .consistent, deadline > .now else { throw refusal }
                // Wait until there is a leader, or this node knows it.
                try await Task.sleep(for: .milliseconds(20))
            }
        }
    }

    /// Runs a closure on a state machine on the event loop.
    ///
    /// - Returns: its result, or why the node did not run it.
    /// - Throws: what the closure throws.
    private func queryState<Answer: Sendable>(
        of cluster: ClusterName, _ consistency: QueryConsistency, patience: Duration,
        _ body: @escaping @Sendable (HostedMachine, QueryContext) throws -> Answer
    ) async throws -> Result<Answer, FlotillaError> {
        try await withCheckedThrowingContinuation { continuation in
            let refusal = handle.execute { runtime in
                runtime.queryState(of: cluster, consistency, patience: patience) { shown in
                    switch shown {
                    case .failure(let refusal): continuation.resume(returning: .failure(refusal))
                    case .success(let (machine, context)):
                        continuation.resume(with: Result { .success(try body(machine, context)) })
                    }
                }
            }
            if let refusal { continuation.resume(throwing: refusal) }
        }
    }
}
