import FlotillaWire
import NIOCore

/// Reading the fleet's roster, and marking nodes as leaving, empty or drained.
extension FlotillaClient {
    /// Returns the roster, which is the list of the fleet's nodes.
    ///
    /// Every node stores a copy of the roster, and the client reads the copy of any one node.
    public func roster(timeout: Duration? = nil) async throws -> Roster { try await roster(deadline(timeout)) }

    func roster(_ deadline: NIODeadline) async throws -> Roster {
        let response = try await askAnyNode(.readRoster, deadline)
        guard case .roster(let roster) = response else { throw response.unexpected }
        return roster
    }

    /// Returns whether a member's node reports that it is a candidate, which means that the fleet has not accepted its
    /// data directory yet. The call requires permissions only for the member's cluster.
    ///
    /// - Returns: `nil` if the client cannot reach the node.
    package func isOnCandidate(_ server: ServerID) async throws -> Bool? {
        let deadline = deadline(nil)
        let connected = try await reachableNodes(deadline, wanting: server.node)
        guard let address = connected.first(where: { $0.node.name == server.node })?.address else { return nil }
        return try await inspect(try ClusterName(server.name), at: address, of: server.node, deadline).isFromCandidate
    }

    /// Marks a node as leaving the fleet, or as active again.
    ///
    /// A leaving node gets no new members. You can mark a node while it is down.
    ///
    /// - Throws: `FlotillaError` with the code `invalidArgument` if the fleet has no node with this name.
    public func markNode(_ name: NodeName, asLeaving isLeaving: Bool, timeout: Duration? = nil) async throws {
        let deadline = deadline(timeout)
        let connected = try await reachableNodes(deadline)
        let roster = try await roster(deadline)
        let rows = roster.disks(named: name, connected: connected.first { $0.node.name == name }?.node.id)
        guard !rows.isEmpty else { throw FlotillaError(.invalidArgument, "the fleet has no node named \(name)") }
        for row in rows {
            let request = FleetRequest.markNode(row.id, isLeaving ? .leaving : .active, count: 0)
            // Ask the marked node first, because it serializes concurrent changes by several operators.
            var response: FleetResponse?
            // An error can be ignored here: the fallback below asks any node and throws that node's error.
            if let own = connected.first(where: { $0.node.id == row.id }) {
                response = try? await ask(request, at: own.address, min(deadline, Self.shortly)).fleet()
            }
            let marked = if let response { response } else { try await askAnyNode(request, deadline) }
            try await spread(marked, of: row.id, to: connected, deadline)
        }
    }

    /// Marks a leaving node as empty, after the node has confirmed that it hosts no members.
    ///
    /// An empty node gets no new members.
    ///
    /// - Throws: `FlotillaError` with the code `refused` if the node hosts a member or is not leaving, or `unreachable`
    ///   if the node cannot be reached.
    public func markNodeAsEmpty(_ name: NodeName, timeout: Duration? = nil) async throws {
        let deadline = deadline(timeout)
        let connected = try await reachableNodes(deadline)
        guard let own = connected.first(where: { $0.node.name == name }) else {
            throw FlotillaError(.unreachable, "node \(name) is not connected")
        }
        while true {
            do {
                let response = try await ask(
                    .markNode(own.node.id, .empty, count: 0), at: own.address, of: name, deadline)
                return try await spread(response.fleet(), of: own.node.id, to: connected, deadline)
            } catch let error as FlotillaError where error.code == .busy && deadline > .now() {
                // Retry, because `busy` means that the deletion of the node's last member is not durable yet.
                try await pause(before: deadline)
            }
        }
    }

    /// The deadline for a request to which a healthy node responds immediately.
    private static var shortly: NIODeadline { .now() + .seconds(1) }

    /// Sends a node's new mark, such as leaving or empty, to all nodes, so that the next request sees the mark on any
    /// node. Failures are ignored, because the nodes also forward marks to each other.
    private func spread(
        _ response: FleetResponse, of id: NodeID, to nodes: [(address: NodeAddress, node: Hello.Node)],
        _ deadline: NIODeadline
    ) async throws {
        guard case .roster(let roster) = response, let row = roster[id] else { throw response.unexpected }
        guard row.markCount > 0 else { return }
        let limit = min(deadline, Self.shortly)
        _ = await askEach(nodes) { try await self.ask(.markNode(id, row.mark, count: row.markCount), at: $0, limit) }
    }

    /// Marks a node as drained, so that the fleet avoids the node when it chooses leaders, or clears the mark.
    ///
    /// The mark lasts until the node restarts, and for at most ten minutes. The call does not transfer the leadership
    /// of any cluster.
    ///
    /// - Throws: `FlotillaError` with the code `unreachable` if the node cannot be reached.
    public func markNode(_ name: NodeName, asDrained isDrained: Bool, timeout: Duration? = nil) async throws {
        let deadline = deadline(timeout)
        _ = try await ask(.drainNode(isDrained), at: try await address(of: name, deadline), of: name, deadline)
    }
}

extension Roster {
    /// Returns the nodes in `silent` that have never reported to this roster, and therefore may not
    /// learn from other nodes of the roster changes that they missed.
    func strangers(among silent: [SilentNode]) -> [SilentNode] {
        silent.filter { node in
            !nodes.contains {
                // Also exclude an endpoint that is the address of a removed node, because a removed node needs no
                // updates.
                $0.mark == .forgotten
                    ? node.name == nil && $0.address == node.address
                    : $0.zone != nil && ($0.name == node.name || $0.address == node.address)
            }
        }
    }
}
