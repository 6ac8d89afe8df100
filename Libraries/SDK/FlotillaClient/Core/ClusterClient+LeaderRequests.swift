import FlotillaMachine
import FlotillaWire
import NIOCore

extension ClusterClient {
    /// Sends a request to the leader, and retries with the new leader after a leader change.
    ///
    /// - Parameters:
    ///   - once: Whether the request must not be resent if it may have been executed. The call then fails with
    ///     `outcomeUnknown`.
    ///   - isQuick: Whether a healthy leader responds to the request immediately. If so, a slow leader may be hung, so
    ///     the client looks for a new leader and retries.
    func askLeader(
        _ deadline: NIODeadline, once: Bool = false, isQuick: Bool = false,
        _ request: @Sendable (ServerUID) -> ClientRequest
    ) async throws -> ClientResponse {
        try await sendToLeader(deadline, once: once, isQuick: isQuick) { .plain(request($0)) }
    }

    func sendToLeader(
        _ deadline: NIODeadline, once: Bool = false, isQuick: Bool = false,
        _ request: @Sendable (ServerUID) -> NodeRequest
    ) async throws -> ClientResponse {
        var timeout = client.configuration.suspicionTimeout.timeAmount
        while true {
            let located: Located
            do { located = try await waitForLeader(deadline) } catch { throw error.orCancellation }
            guard let leader = located.leader, let member = located.configuration.member(leader) else {
                throw FlotillaError(.noLeader, "the leader of \(name) is not a member of it")
            }
            let limit = isQuick ? min(deadline, .now() + timeout) : deadline
            do {
                return try await client.send(request(leader), to: member.address, of: member.id.node, limit)
            } catch {
                let isLate = error.code == .timeout
                // Look for a new leader even if this call fails, so that the next call benefits.
                if isLate { suspectLeader() }
                if once, isLate || error.code == .outcomeUnknown {
                    throw FlotillaError(.outcomeUnknown, "the request may or may not be carried out: \(error.message)")
                }
                if isLate { try Task.checkCancellation() }
                guard error.isWorthRetrying || isQuick && isLate, deadline > .now() else { throw error }
                if isLate {
                    // Double the time limit of the next attempt, because the leader may only be slow.
                    timeout = .nanoseconds(2 * timeout.nanoseconds)
                } else {
                    forget(leader, hint: error.leader)
                }
                try await client.pause(before: deadline)
            }
        }
    }

    private func waitForLeader(_ deadline: NIODeadline) async throws(FlotillaError) -> Located {
        try await client.onLoop { [name] core, complete in
            core.waitForLeader(of: name, deadline: deadline, complete: complete)
        }
    }

    /// Locates the cluster and its leader, for a change that must not affect another cluster with the same name.
    ///
    /// - Throws: `ambiguousName` if several clusters have the name, and the client chose this cluster only because it
    ///   runs on the client's endpoint.
    func locateForChange(_ deadline: NIODeadline) async throws(FlotillaError) -> Located {
        let located = try await waitForLeader(deadline)
        let settings = client.configuration
        guard !located.namesakes.isEmpty, settings.clusterIDs[name] == nil, settings.ownStore != name,
            settings.home == nil
        else { return located }
        // Discard the cached leader, so that the next call asks the nodes again. The other clusters may have been
        // deleted by then.
        if let leader = located.leader { forget(leader, hint: nil) }
        throw FlotillaError(ambiguous: name, located)
    }

    /// Asks the nodes for the current leader, because the known leader may be hung.
    private func suspectLeader() {
        client.eventLoop.execute { [core = client.core, name] in
            core.value.suspectLeader(of: core.value.cluster(name))
        }
    }

    private func forget(_ leader: ServerUID, hint: ServerID?) {
        client.eventLoop.execute { [core = client.core, name] in
            core.value.forgetLeader(leader, of: name, hint: hint)
        }
    }

    func member(on node: NodeName, timeout: Duration?) async throws -> Member {
        let located = try await location(timeout: timeout)
        guard let member = located.configuration.members.first(where: { $0.id.node == node }) else {
            throw FlotillaError(noMemberOf: name, on: node)
        }
        return member
    }
}

extension FlotillaError {
    /// `CancellationError` if the current task is cancelled, and this error otherwise. Use it only after a step that
    /// changed nothing.
    var orCancellation: any Error { Task.isCancelled ? CancellationError() : self }
    init(noMemberOf cluster: ClusterName, on node: NodeName) {
        self.init(.unknownMember, "cluster \(cluster) has no member on node \(node)")
    }
}
