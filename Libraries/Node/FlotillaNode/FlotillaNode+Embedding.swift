import FlotillaKernel
import FlotillaMachine
import FlotillaWire

/// Direct access to a node from the process that embeds the node.
extension FlotillaNode {
    /// Waits until the node accepts connections, and returns the address that the node listens on.
    ///
    /// You can call this method before `run()`. If the configured port is 0, the result contains the actual port.
    ///
    /// - Throws: The error from `run()` if the node has failed, `FlotillaError` with the code `shuttingDown` if the
    ///   node has been stopped, or `CancellationError` if the task is cancelled.
    public func address() async throws -> NodeAddress { try await handle.address() }

    /// Reads the state of a member on this node with a closure, and returns the closure's result.
    ///
    /// ```swift
    /// let overview = try await node.query(name, of: KeyValue.self) { machine, _ in machine.overview }
    /// ```
    ///
    /// The call first waits until the node accepts connections. With the default consistency, the state includes every
    /// command that was acknowledged before the call, even if the leader is on another node.
    ///
    /// - Important: The closure runs on the node's event loop and blocks all other work of the node, so the closure
    ///   must return quickly.
    ///
    /// - Parameters:
    ///   - cluster: The name of a cluster that has a member on this node.
    ///   - machine: The type of the cluster's state machine, as registered on the node.
    ///   - consistency: How current the state must be. The default is linearizable. With `leader`, this node's member
    ///     must be the leader.
    ///   - timeout: How long to wait for the requested consistency, excluding the node's startup. The default is 5
    ///     seconds.
    ///   - body: A closure that receives the state machine and the context of the query.
    /// - Throws: Any error that `body` throws, or `FlotillaError` with these codes:
    ///   - `unknownCluster` if the node hosts no member of the cluster.
    ///   - `notLeader` if the consistency is `leader` and the member is not the leader, or if the consistency is
    ///     `consistent` and no leader was known in time.
    ///   - `timeout` if no majority responded in time.
    ///   - `halted` if the state machine has failed.
    ///   - `busy` if the state machine is being restored from a snapshot.
    ///   - `invalidArgument` if the state machine has a different type.
    ///   - `shuttingDown` if the node is stopping.
    public func query<Machine: StateMachine, Answer: Sendable>(
        _ cluster: ClusterName, of machine: Machine.Type = Machine.self, consistency: QueryConsistency = .consistent,
        timeout: Duration = .seconds(5), _ body: @escaping @Sendable (Machine, QueryContext) throws -> Answer
    ) async throws -> Answer {
        _ = try await address()
        let deadline = ContinuousClock.now + timeout
        while true {
            let timeLeft = max(.zero, deadline - .now)
            let result = try await queryState(of: cluster, consistency, timeout: timeLeft) { hosted, context in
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
                // Retry until a leader is elected and this node has learned of the leader.
                try await Task.sleep(for: .milliseconds(20))
            }
        }
    }

    /// Calls `body` with a member's state machine, on the node's event loop.
    ///
    /// - Returns: The result of `body`, or the error with which the kernel rejected the query.
    /// - Throws: Any error that `body` throws, or the reason why the node is not running.
    private func queryState<Answer: Sendable>(
        of cluster: ClusterName, _ consistency: QueryConsistency, timeout: Duration,
        _ body: @escaping @Sendable (HostedMachine, QueryContext) throws -> Answer
    ) async throws -> Result<Answer, FlotillaError> {
        try await withCheckedThrowingContinuation { continuation in
            let refusal = handle.execute { runtime in
                runtime.queryState(of: cluster, consistency, timeout: timeout) { shown in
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
