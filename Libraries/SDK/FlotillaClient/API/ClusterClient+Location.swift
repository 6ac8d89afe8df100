import FlotillaMachine
import FlotillaWire
import NIOCore

extension ClusterClient {
    /// Asks the nodes where the cluster is and who leads it, and returns the newest answer.
    ///
    /// It first asks the connected nodes, and if none of them names a leader, all others that can be reached.
    ///
    /// - Parameter waiting: whether to wait until a leader is known.
    /// - Throws: `FlotillaError` with `noLeader` if no leader, or without `waiting` no member, was found before the
    ///   deadline; with `unknownCluster` if no node that can be reached hosts a member; with `forbidden` if none tells the
    ///   client.
    public func location(waiting: Bool = false, timeout: Duration? = nil) async throws -> Located {
        let deadline = client.deadline(timeout)
        var answers: [LocationAnswer] = []
        repeat {
            let first = try await candidates(among: client.connectedNodes(deadline))
            answers = await askAll(first, waiting: waiting, deadline)
            // The nodes of the cluster that the client knows may not be connected yet.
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

    /// A client for the cluster that has just answered. If another one takes its name, calls fail with `deleted`.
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

    /// Whether the client knows no other cluster than this one by the name.
    private func mayBeKnown(_ cluster: ClusterID) async throws(FlotillaError) -> Bool {
        try await client.onLoop { [name] core, complete in
            complete(.success(core.cluster(name).located.map { $0.cluster == cluster } ?? true))
        }
    }

    private var isOwnStore: Bool { name == client.configuration.ownStore }

    /// The nodes that may be asked. For the client's own store these are only its node and the members.
    private func candidates(
        among nodes: [(address: NodeAddress, node: Hello.Node)]
    ) async throws(FlotillaError) -> [(address: NodeAddress, node: Hello.Node)] {
        guard isOwnStore else { return nodes }
        let near: [NodeAddress] = try await client.onLoop { [name] core, complete in
            complete(.success(core.candidates(for: core.cluster(name))))
        }
        return nodes.filter { near.contains($0.address) }
    }

    /// The answer with the latest term. Answers that name a leader take precedence.
    private func best(of answers: [LocationAnswer]) async throws(FlotillaError) -> Located? {
        // The caller reports the failures if no answer is left.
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

    /// Why nobody says where the cluster is; `nil` if another try may help.
    private static func refusal(in answers: [LocationAnswer]) -> FlotillaError? {
        // A node may have another access file than the others, at least for a moment.
        guard answers.allSatisfy({ $0.hasNoMember || $0.refusal != nil }) else { return nil }
        return answers.lazy.compactMap(\.refusal).first
    }

    private func reasons(of answers: [LocationAnswer]) async throws -> String {
        let said = answers.map(\.text)
        let silent = try await client.silentNodes().map(\.description)
        return (said + silent).joined(separator: "; ")
    }

    /// Asks some nodes where the cluster is. With `waiting`, the first answer that names a leader ends the search.
    private func askAll(
        _ nodes: [(address: NodeAddress, node: Hello.Node)], waiting: Bool, _ deadline: NIODeadline
    ) async -> [LocationAnswer] {
        // Only for a short time: all answers are awaited, and a node whose member was removed may never learn who
        // leads.
        let patience = waiting ? min(deadline, .now() + .milliseconds(250)) : deadline
        let request = ClientRequest.locate(
            cluster: name, waits: waiting, timeoutMilliseconds: patience.millisecondsLeft)
        let deadline = min(deadline, waiting ? patience + .seconds(1) : .now() + .seconds(2))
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

/// The answer of a node to the question where a cluster is.
private struct LocationAnswer: Sendable {
    var node: NodeName
    var address: NodeAddress
    var result: Result<Located, FlotillaError>

    /// Whether the node hosts no member of the cluster.
    var hasNoMember: Bool {
        if case .failure(let error) = result { error.code == .unknownCluster } else { false }
    }

    /// Why the node does not tell the client; `nil` if it does.
    var refusal: FlotillaError? {
        if case .failure(let error) = result, error.code == .forbidden { error } else { nil }
    }

    /// The answer for an error message.
    var text: String {
        switch result {
        case .success: "node \(node) has a member and knows no leader"
        case .failure(let error) where error.code == .noLeader: "node \(node) has a member and knows no leader"
        case .failure(let error): error.message
        }
    }
}
