import FlotillaMachine
import FlotillaWire
import NIOCore

extension ClusterClient {
    /// Asks the nodes for the cluster's members and leader, and returns the most recent information.
    ///
    /// The client asks the connected nodes first. If those nodes know no leader, the client asks all other reachable
    /// nodes.
    ///
    /// - Parameters:
    ///   - waiting: Whether to wait until a leader is known.
    ///   - timeout: The time limit for the whole call, or `nil` to use ``ClientConfiguration/timeout``.
    /// - Throws: `FlotillaError`. The codes include:
    ///   - `noLeader` if no member was found in time, or if `waiting` is `true` and no leader was found in time.
    ///   - `unknownCluster` if no reachable node hosts a member.
    ///   - `forbidden` if the client has no permission to locate the cluster.
    public func location(waiting: Bool = false, timeout: Duration? = nil) async throws -> Located {
        let deadline = client.deadline(timeout)
        var answers: [LocationAnswer] = []
        repeat {
            let first = try await candidates(among: client.connectedNodes(deadline))
            answers = await askAll(first, waiting: waiting, deadline)
            // If the response has a different cluster ID than the client has used for this name so far, keep searching.
            // The nodes of the known cluster may not be connected yet.
            if let best = try await best(of: answers), best.leader != nil, try await mayBeKnown(best.cluster) {
                return best
            }
            let others = try await (isOwnStore ? [] : client.reachableNodes(deadline)).filter { node in
                !first.contains { $0.node.id == node.node.id }
            }
            answers += await askAll(others, waiting: waiting, deadline)
            if let best = try await best(of: answers) {
                if best.leader != nil || !waiting { return best }
            } else if !answers.isEmpty, answers.allSatisfy(\.hasNoMember) {
                throw FlotillaError(.unknownCluster, try await reasons(of: answers))
            } else if let refusal = Self.refusal(in: answers) {
                throw refusal
            }
            try await client.pause(before: deadline)
        } while deadline > .now()
        throw FlotillaError(
            .noLeader, "no leader of \(name) was known before the deadline: \(try await reasons(of: answers))")
    }

    /// Returns a client that is bound to the ID of the cluster that was last located under this name. If another
    /// cluster later takes the name, commands and queries fail with `deleted`.
    package func pinned() async throws -> Self {
        guard identity == nil else { return self }
        var pinned = self
        pinned.identity = try await client.onLoop { [name] core, complete in
            complete(.success(core.cluster(name).located?.cluster))
        }
        pinned.route = client.submissions.route(
            RouteKey(cluster: name, lane: 0, machine: machine, identity: pinned.identity))
        return pinned
    }

    /// Returns `false` if the client has already located a different cluster under this name.
    private func mayBeKnown(_ cluster: ClusterID) async throws(FlotillaError) -> Bool {
        try await client.onLoop { [name] core, complete in
            complete(.success(core.cluster(name).located.map { $0.cluster == cluster } ?? true))
        }
    }

    private var isOwnStore: Bool { name == client.configuration.ownStore }

    /// Returns the nodes to ask for the cluster's location. For the client's own store, these are only the endpoint and
    /// the nodes of the store's members.
    private func candidates(
        among nodes: [(address: NodeAddress, node: Hello.Node)]
    ) async throws(FlotillaError) -> [(address: NodeAddress, node: Hello.Node)] {
        guard isOwnStore else { return nodes }
        let near: [NodeAddress] = try await client.onLoop { [name] core, complete in
            complete(.success(core.candidates(for: core.cluster(name))))
        }
        return nodes.filter { near.contains($0.address) }
    }

    /// Returns the best `locate` response, preferring a response that names a leader and a response with a later term.
    /// If the two criteria conflict, the response that comes later in `answers` wins.
    private func best(of answers: [LocationAnswer]) async throws(FlotillaError) -> Located? {
        // Failures can be ignored here, because the caller reports them if no request succeeded.
        let found = answers.compactMap { answer in
            (try? answer.result.get()).map { (address: answer.address, located: $0) }
        }
        let meant: [Located] = try await client.onLoop { [name] core, complete in
            complete(Result { () throws(FlotillaError) in try core.choose(among: found, of: core.cluster(name)) })
        }
        return meant.max { left, right in
            left.leader == nil ? right.leader != nil || left.term < right.term : left.term < right.term
        }
    }

    /// Returns a `forbidden` error if every node that might host a member denied access, or `nil` if a retry may help.
    private static func refusal(in answers: [LocationAnswer]) -> FlotillaError? {
        // A single denial is not conclusive, because the nodes' access files can differ, at least briefly.
        guard answers.allSatisfy({ $0.hasNoMember || $0.refusal != nil }) else { return nil }
        return answers.lazy.compactMap(\.refusal).first
    }

    private func reasons(of answers: [LocationAnswer]) async throws -> String {
        let said = answers.map(\.text)
        let silent = try await client.silentNodes().map(\.description)
        return (said + silent).joined(separator: "; ")
    }

    /// Asks the given nodes for the cluster's location concurrently. With `waiting`, ignores all responses after the
    /// first response that names a leader.
    private func askAll(
        _ nodes: [(address: NodeAddress, node: Hello.Node)], waiting: Bool, _ deadline: NIODeadline
    ) async -> [LocationAnswer] {
        // Let the nodes wait only briefly. The task group waits for every response, and a node whose member was removed
        // may never learn the leader.
        let waitEnd = waiting ? min(deadline, .now() + .milliseconds(250)) : deadline
        let request = ClientRequest.locate(
            cluster: name, waits: waiting, timeoutMilliseconds: waitEnd.millisecondsLeft)
        let deadline = min(deadline, waiting ? waitEnd + .seconds(1) : .now() + .seconds(2))
        return await withTaskGroup(of: LocationAnswer.self) { group in
            for (address, node) in nodes {
                group.addTask {
                    LocationAnswer(
                        node: node.name, address: address, result: await locate(request, at: address, deadline))
                }
            }
            var answers: [LocationAnswer] = []
            for await answer in group {
                answers.append(answer)
                if waiting, case .success(let located) = answer.result, located.leader != nil { break }
            }
            return answers
        }
    }

    private func locate(
        _ request: ClientRequest, at address: NodeAddress, _ deadline: NIODeadline
    ) async -> Result<Located, FlotillaError> {
        do throws(FlotillaError) {
            let response = try await client.send(request, to: address, deadline)
            guard case .located(let located) = response else { throw response.unexpected }
            guard let wanted = client.configuration.clusterIDs[name], wanted != located.cluster else {
                return .success(located)
            }
            return .failure(FlotillaError(.unknownCluster, "cluster \(name) at \(address) is not \(wanted)"))
        } catch {
            return .failure(error)
        }
    }
}

/// One node's response to a `locate` request.
private struct LocationAnswer: Sendable {
    var node: NodeName
    var address: NodeAddress
    var result: Result<Located, FlotillaError>

    /// Whether the node hosts no member of the cluster.
    var hasNoMember: Bool {
        if case .failure(let error) = result { error.code == .unknownCluster } else { false }
    }

    /// The node's `forbidden` error, or `nil` if the node did not deny access.
    var refusal: FlotillaError? {
        if case .failure(let error) = result, error.code == .forbidden { error } else { nil }
    }

    /// A description of the response, for use in an error message.
    var text: String {
        switch result {
        case .success: "node \(node) has a member and knows no leader"
        case .failure(let error) where error.code == .noLeader: "node \(node) has a member and knows no leader"
        case .failure(let error): error.message
        }
    }
}
