import FlotillaWire
import NIOCore

extension FlotillaClient {
    /// Has all nodes forget a node that will never return. They don't connect to it, list it or wait for it any more.
    ///
    /// This is refused while the node is up or has a member of any cluster. It is also refused unless the node was
    /// decommissioned or its disk was replaced: it may have clusters that no other node knows. After a decommission all
    /// nodes that are not empty must answer, since any of them may know that it was cancelled. If the node returns after
    /// all, it serves nothing until it is started with an empty data directory. If a node has come back with a new disk,
    /// only its old identity is forgotten.
    ///
    /// - Returns: the nodes that did not answer and can't learn it from the others. Repeat the call when they are back.
    /// - Throws: `FlotillaError` with `refused` and the reason, or with `invalidArgument` if the node is up or unknown.
    @discardableResult
    public func forgetNode(_ name: NodeName, timeout: Duration? = nil) async throws -> [SilentNode] {
        try await forgetNode(name, isForced: false, timeout: timeout)
    }

    /// As `forgetNode(_:timeout:)`.
    ///
    /// - Parameter isForced: whether to forget a node that has never shown that it is empty. Clusters that no answering
    ///   node has lose their member there.
    @discardableResult
    public func forgetNode(_ name: NodeName, isForced: Bool, timeout: Duration? = nil) async throws -> [SilentNode] {
        let deadline = deadline(timeout)
        let (connected, silent) = try await wholeFleet(deadline)
        let addresses = connected.map(\.address)
        var nodes: Set<NodeID> = []
        var refusal: FlotillaError?
        for address in addresses {
            do throws(FlotillaError) {
                let response = try await ask(
                    address, .forgetNode(name, [], isTrial: true, timeoutMilliseconds: 0), deadline)
                guard case .identities(let known) = response else { throw response.unexpected }
                nodes.formUnion(known)
            } catch {
                guard error.code == .invalidArgument else { throw error }
                refusal = refusal ?? error
            }
        }
        if nodes.isEmpty, let refusal { throw refusal }
        let roster = try await roster(deadline) ?? Roster()
        for isTrial in [true, false] {
            if !isTrial, !isForced { try checkIsEmpty(name, nodes, roster, connected: connected.map(\.node)) }
            for address in addresses {
                let request = ClientRequest.forgetNode(
                    name, nodes.sorted(), isTrial: isTrial, timeoutMilliseconds: deadline.millisecondsLeft)
                let response = try await ask(address, request, deadline)
                guard case .done = response else { throw response.unexpected }
            }
        }
        try await onLoop { core, complete in
            core.forget(name)
            complete(.success(()))
        }
        return roster.withoutRoster(silent.filter { $0.name != name })
    }

    /// Throws unless the roster proves that these identities of a node have no servers.
    private func checkIsEmpty(
        _ name: NodeName, _ identities: Set<NodeID>, _ roster: Roster, connected: [Hello.Node]
    ) throws(FlotillaError) {
        let marks = identities.compactMap { roster[$0]?.mark }
        if marks.contains(where: \.mayHaveServers) {
            let advice =
                connected.contains { $0.name == name }
                ? "It runs with a new data directory: run 'flotilla node rebuild \(name)'"
                : marks.contains(.empty)
                    ? "Only an earlier data directory was decommissioned. If this one is permanently lost, add --force"
                    : "Start it and run 'flotilla node decommission \(name)'. If it has failed permanently, add --force"
            throw FlotillaError(
                .refused,
                "node \(name) has not shown that it is empty, and may have clusters that no reachable node knows. "
                    + advice)
        }
        let silent = roster.nodes.filter { row in
            row.mark.mayHaveServers && !connected.contains { $0.name == row.name }
        }
        guard marks.contains(.empty), !silent.isEmpty else { return }
        throw FlotillaError(
            .refused,
            """
            the decommission of node \(name) may have been cancelled at a node that does not respond: \
            \(Set(silent.map(\.name.description)).sorted().joined(separator: ", ")). Wait for it, or add --force
            """
        )
    }

    private func ask(
        _ address: NodeAddress, _ request: ClientRequest, _ deadline: NIODeadline
    ) async throws(FlotillaError) -> ClientResponse {
        do throws(FlotillaError) { return try await send(request, to: address, deadline) } catch {
            guard error.code == .unsupported else { throw error }
            throw FlotillaError(
                .unsupported, "the node at \(address) has an earlier release, which can't forget nodes")
        }
    }
}
