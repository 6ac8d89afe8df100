import FlotillaWire
import NIOCore

/// The roster of the fleet, and the marks of nodes that are retired or drained.
extension FlotillaClient {
    /// Returns the table of the fleet's nodes, as any node has it.
    ///
    /// - Returns: `nil` if the connected nodes have a release before 0.3, which keeps none.
    public func roster(timeout: Duration? = nil) async throws -> Roster? { try await roster(deadline(timeout)) }

    func roster(_ deadline: NIODeadline) async throws -> Roster? {
        guard let response = try await askAnyNode(.readRoster, deadline) else { return nil }
        guard case .roster(let roster) = response else { throw response.unexpected }
        return roster
    }

    /// Whether the node of a server says that it runs on a candidate disk. This needs rights on the server's cluster only.
    ///
    /// - Returns: `nil` if this client cannot reach the node.
    package func isOnCandidate(_ server: ServerID) async throws -> Bool? {
        let deadline = deadline(nil)
        let connected = try await reachableNodes(deadline, wanting: server.node)
        guard let address = connected.first(where: { $0.node.name == server.node })?.address else { return nil }
        return try await inspect(try ClusterName(server.name), at: address, of: server.node, deadline)?.isFromCandidate
            == true
    }

    /// Marks a node as leaving, so that it gets no new members, or as active again. The node may be down.
    ///
    /// - Returns: whether the fleet has stored the mark. One before release 0.3 can't.
    /// - Throws: `FlotillaError` with `invalidArgument` if the fleet has no such node.
    @discardableResult
    public func markNode(_ name: NodeName, asLeaving isLeaving: Bool, timeout: Duration? = nil) async throws -> Bool {
        let deadline = deadline(timeout)
        let connected = try await reachableNodes(deadline)
        guard let roster = try await roster(deadline) else { return false }
        let rows = roster.disks(named: name, connected: connected.first { $0.node.name == name }?.node.id)
        guard !rows.isEmpty else { throw FlotillaError(.invalidArgument, "the fleet has no node named \(name)") }
        for row in rows {
            let request = FleetRequest.markNode(row.id, isLeaving ? .leaving : .active, count: 0)
            // The node itself puts marks in order that several operators set at the same time.
            var response: FleetResponse?
            // If that fails, the next line asks another node and throws its error.
            if let own = connected.first(where: { $0.node.id == row.id }) {
                response = try? await ask(request, at: own.address, min(deadline, Self.shortly))?.fleet()
            }
            if response == nil { response = try await askAnyNode(request, deadline) }
            try await spread(response, of: row.id, to: connected, deadline)
        }
        return true
    }

    /// Has a leaving node confirm that it has no server, and marks it as empty. It gets no members from then on.
    ///
    /// - Returns: whether the node has stored the mark. One before release 0.3 can't.
    /// - Throws: `FlotillaError` with `refused` if the node has a server or is not leaving.
    @discardableResult
    public func markNodeAsEmpty(_ name: NodeName, timeout: Duration? = nil) async throws -> Bool {
        let deadline = deadline(timeout)
        let connected = try await reachableNodes(deadline)
        guard let own = connected.first(where: { $0.node.name == name }) else {
            throw FlotillaError(.unreachable, "node \(name) is not connected")
        }
        while true {
            do {
                let response = try await ask(
                    .markNode(own.node.id, .empty, count: 0), at: own.address, of: name, deadline)
                try await spread(response?.fleet(), of: own.node.id, to: connected, deadline)
                return response != nil
            } catch let error as FlotillaError where error.code == .busy && deadline > .now() {
                // The node is still writing that its last server is deleted.
                try await pause(before: deadline)
            }
        }
    }

    /// When a node that should answer at once is given up.
    private static var shortly: NIODeadline { .now() + .seconds(1) }

    /// Sends a new mark to all nodes, so that the next command finds it wherever it asks. The nodes also tell each other,
    /// so it does not matter if some don't answer.
    private func spread(
        _ response: FleetResponse?, of id: NodeID, to nodes: [(address: NodeAddress, node: Hello.Node)],
        _ deadline: NIODeadline
    ) async throws {
        guard let response else { return }
        guard case .roster(let roster) = response, let row = roster[id] else { throw response.unexpected }
        guard row.markCount > 0 else { return }
        let limit = min(deadline, Self.shortly)
        _ = await askEach(nodes) { try await self.ask(.markNode(id, row.mark, count: row.markCount), at: $0, limit) }
    }

    /// Has the fleet pass a node over as a leader, until the node is restarted and for ten minutes at most, or takes that
    /// back. This moves no leader.
    ///
    /// - Returns: whether the node has done it. One before release 0.3 can't.
    @discardableResult
    public func markNode(_ name: NodeName, asDrained isDrained: Bool, timeout: Duration? = nil) async throws -> Bool {
        let deadline = deadline(timeout)
        return try await ask(.drainNode(isDrained), at: try await address(of: name, deadline), of: name, deadline)
            != nil
    }
}

extension Roster {
    /// Those of some silent nodes that won't learn from other nodes what they have missed: they keep no roster.
    func withoutRoster(_ silent: [SilentNode]) -> [SilentNode] {
        silent.filter { node in
            !nodes.contains {
                // An endpoint may still be the address of a forgotten node, which needs to learn nothing.
                $0.mark == .forgotten
                    ? node.name == nil && $0.address == node.address
                    : $0.zone != nil && ($0.name == node.name || $0.address == node.address)
            }
        }
    }
}
