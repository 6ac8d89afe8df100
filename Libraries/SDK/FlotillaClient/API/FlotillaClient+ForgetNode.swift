import FlotillaWire
import NIOCore

extension FlotillaClient {
    /// Removes a node that will never return from the fleet.
    ///
    /// The other nodes no longer connect to the node, list it or wait for it. The call requires that:
    ///
    /// - The node is down, and no cluster has a member on the node.
    /// - The node was decommissioned, or its data directory was replaced. Otherwise the node may host clusters that no
    ///   other node knows.
    /// - After a decommission, all nodes that may host members respond, because any of them may know that the
    ///   decommission was cancelled.
    ///
    /// If a removed node does return, it serves no requests until you start it with an empty data directory. If the
    /// node is already running with a new data directory, the call removes only the node's old ID.
    ///
    /// - Parameters:
    ///   - name: The node to remove.
    ///   - force: Whether to remove a node that has never confirmed that it is empty. Clusters that no responding node
    ///     hosts lose their member on the removed node.
    ///   - timeout: The time limit for the whole call, or `nil` to use ``ClientConfiguration/timeout``.
    /// - Returns: The nodes that did not respond and cannot learn of the removal from other nodes. Repeat the call when
    ///   these nodes are reachable.
    /// - Throws: `FlotillaError` with the code `invalidArgument` if the node is up or unknown, or `refused` if another
    ///   requirement is not met.
    @discardableResult
    public func forgetNode(_ name: NodeName, force: Bool = false, timeout: Duration? = nil) async throws -> [SilentNode]
    {
        let deadline = deadline(timeout)
        let (connected, silent) = try await wholeFleet(deadline)
        let addresses = connected.map(\.address)
        var nodes: Set<NodeID> = []
        var refusal: FlotillaError?
        for address in addresses {
            do throws(FlotillaError) {
                let response = try await send(
                    .forgetNode(name, [], isDryRun: true, timeoutMilliseconds: 0), to: address, deadline)
                guard case .identities(let known) = response else { throw response.unexpected }
                nodes.formUnion(known)
            } catch {
                guard error.code == .invalidArgument else { throw error }
                refusal = refusal ?? error
            }
        }
        if nodes.isEmpty, let refusal { throw refusal }
        let roster = try await roster(deadline)
        for isDryRun in [true, false] {
            if !isDryRun, !force { try checkIsEmpty(name, nodes, roster, connected: connected.map(\.node)) }
            for address in addresses {
                let request = ClientRequest.forgetNode(
                    name, nodes.sorted(), isDryRun: isDryRun, timeoutMilliseconds: deadline.millisecondsLeft)
                let response = try await send(request, to: address, deadline)
                guard case .done = response else { throw response.unexpected }
            }
        }
        try await onLoop { core, complete in
            core.forget(name)
            complete(.success(()))
        }
        return roster.strangers(among: silent.filter { $0.name != name })
    }

    /// Throws `refused` unless the roster proves that the data directories with these node IDs contain no members.
    private func checkIsEmpty(
        _ name: NodeName, _ identities: Set<NodeID>, _ roster: Roster, connected: [Hello.Node]
    ) throws(FlotillaError) {
        let marks = identities.compactMap { roster[$0]?.mark }
        if marks.contains(where: \.mayHaveServers) {
            let advice =
                connected.contains { $0.name == name }
                ? "It runs with a new data directory: run `\(command: "flotilla node rebuild \(name)")`"
                : marks.contains(.empty)
                    ? "Only an earlier data directory was decommissioned. If this one is permanently lost, add --force"
                    : "Start it and run `\(command: "flotilla node decommission \(name)")`. "
                        + "If it has failed permanently, add --force"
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
}
