import FlotillaMachine
import FlotillaWire
import NIOCore

extension ClusterClient {
    /// Sends a request to the leader, and again if another server leads by then.
    ///
    /// - Parameters:
    ///   - once: whether the request must not be sent again if it may have been carried out. The call then fails with
    ///     `outcomeUnknown`.
    ///   - isQuick: whether a leader answers at once. One that does not may hang, so the client looks for the next one.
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
        var patience = client.configuration.suspicionTimeout.timeAmount
        while true {
            let located: Located
            do { located = try await waitForLeader(deadline) } catch { throw error.orCancellation }
            guard let leader = located.leader, let member = located.configuration.member(leader) else {
                throw FlotillaError(.noLeader, "the leader of \(name) is not a member of it")
            }
            let limit = isQuick ? min(deadline, .now() + patience) : deadline
            do {
                return try await client.send(request(leader), to: member.address, limit)
            } catch {
                let isLate = error.code == .timeout
                // Also for the next call.
                if isLate { suspectLeader() }
                if once, isLate || error.code == .outcomeUnknown {
                    throw FlotillaError(.outcomeUnknown, "the request may or may not be carried out: \(error.message)")
                }
                if isLate { try Task.checkCancellation() }
                guard error.isWorthRetrying || isQuick && isLate, deadline > .now() else { throw error }
                if isLate {
                    // It may only be slow.
                    patience = .nanoseconds(2 * patience.nanoseconds)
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

    /// Finds the cluster and its leader, for a change that must not hit another cluster of the same name.
    ///
    /// - Throws: `ambiguousName` if there are several, and the client has only guessed by its endpoint.
    func locateForChange(_ deadline: NIODeadline) async throws(FlotillaError) -> Located {
        let located = try await waitForLeader(deadline)
        let settings = client.configuration
        guard !located.namesakes.isEmpty, settings.clusterIDs[name] == nil, settings.ownStore != name,
            settings.home == nil
        else { return located }
        // The next call asks the nodes again: the others may be deleted by then.
        if let leader = located.leader { forget(leader, hint: nil) }
        throw FlotillaError(ambiguous: name, located)
    }

    /// Asks the nodes who leads. The leader that is known may hang.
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
    /// The error of a wait in which nothing was changed: `CancellationError` if the task is cancelled.
    var orCancellation: any Error { Task.isCancelled ? CancellationError() : self }
    init(noMemberOf cluster: ClusterName, on node: NodeName) {
        self.init(.unknownMember, "cluster \(cluster) has no member on node \(node)")
    }
}
