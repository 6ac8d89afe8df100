import FlotillaWire
import NIOCore

extension FlotillaClient {
    /// Lists the reachable nodes of the fleet.
    ///
    /// - Returns: At least one node. Each node has the address at which the client reached it.
    /// - Throws: `FlotillaError` with the code `unreachable` if no node can be reached in time.
    public func nodes(timeout: Duration? = nil) async throws -> [Hello.Node] {
        try await reachableNodes(deadline(timeout)).map { address, node in
            Hello.Node(id: node.id, name: node.name, incarnation: node.incarnation, address: address)
        }
    }

    /// Returns the status and the metrics of a node.
    ///
    /// - Parameters:
    ///   - name: The node's name, or `nil` for any connected node.
    ///   - timeout: The time limit for the whole call, or `nil` to use ``ClientConfiguration/timeout``.
    /// - Throws: `FlotillaError` with the code `unreachable` if the node cannot be reached, or if no connected node
    ///   knows the name.
    public func overview(of name: NodeName? = nil, timeout: Duration? = nil) async throws -> NodeOverview {
        let deadline = deadline(timeout)
        guard let name else { return try await overview(at: try await connectedNodes(deadline)[0].address, deadline) }
        return try await overview(at: try await address(of: name, deadline), of: name, deadline)
    }

    /// Returns the status and the metrics of the node at the given address.
    ///
    /// - Throws: `FlotillaError` with the code `unreachable` if the node cannot be reached.
    public func overview(at address: NodeAddress, timeout: Duration? = nil) async throws -> NodeOverview {
        try await overview(at: address, deadline(timeout))
    }

    /// Returns a node's overview without the status of its members, except for the first member.
    package func firstPageOfOverview(at address: NodeAddress, timeout: Duration) async throws -> NodeOverview {
        try await overview(at: address, of: nil, after: nil, limit: 1, .all, deadline(timeout))
    }

    /// Returns the status of one member, usually without fetching the status of the node's other members.
    package func status(of member: ServerPlace, timeout: Duration) async throws -> NodeOverview.Server? {
        let deadline = deadline(timeout)
        // A space sorts before every other node name, so the page starts with the members of this cluster.
        let start = ServerID(cluster: try ClusterName(member.id.name), node: try NodeName(" "))
        let page = try await overview(at: member.address, of: nil, after: start, limit: 1, .all, deadline)
        if let found = page.servers.first(where: { $0.uid == member.uid }) { return found }
        return try await overview(at: member.address, deadline).servers.first { $0.uid == member.uid }
    }

    /// Connects two nodes, so that they can host members of the same clusters.
    ///
    /// Neither node needs the other node's address in its configuration. The call returns when the nodes are connected.
    ///
    /// - Parameters:
    ///   - node: The node that opens the connection.
    ///   - other: The name of the node to connect to.
    ///   - address: The address of `other`.
    ///   - timeout: The time limit for the whole call, or `nil` to use ``ClientConfiguration/timeout``.
    /// - Throws: `FlotillaError` with the code `unreachable` if the client cannot reach `node`, or if `node` cannot
    ///   reach `other`.
    public func introduce(
        _ node: NodeName, to other: NodeName, at address: NodeAddress, timeout: Duration? = nil
    ) async throws {
        let deadline = deadline(timeout)
        let request = ClientRequest.meetNode(other, address, timeoutMilliseconds: deadline.millisecondsLeft)
        let response = try await send(request, to: try await self.address(of: node, deadline), of: node, deadline)
        guard case .done = response else { throw response.unexpected }
    }

    /// Requests all pages of an overview.
    ///
    /// - Parameter deadline: Evaluated once for each page.
    func overview(
        at address: NodeAddress, of node: NodeName? = nil, detail: OverviewDetail = .all,
        _ deadline: @autoclosure () -> NIODeadline
    ) async throws -> NodeOverview {
        // Pages are small, so that a request delays neither the node's other work nor its messages to other nodes.
        var overview = try await overview(at: address, of: node, after: nil, limit: 64, detail, deadline())
        // Release 0.5 announces the same features as 0.6, but does not report the memberships.
        if let release = overview.release, release < .oldestSupported {
            throw FlotillaError(.unsupported, Hello.refusal(ofOldNode: overview.node.name))
        }
        while overview.more, let last = overview.servers.last {
            let next = try await self.overview(at: address, of: node, after: last.id, limit: 512, detail, deadline())
            overview.servers += next.servers
            overview.more = next.more && !next.servers.isEmpty
        }
        return overview
    }

    private func overview(
        at address: NodeAddress, of node: NodeName?, after server: ServerID?, limit: UInt32, _ detail: OverviewDetail,
        _ deadline: NIODeadline
    ) async throws -> NodeOverview {
        let request = NodeRequest.flagged(.overview(after: server, limit: limit), detail.rawValue)
        let response = try await send(request, to: address, of: node, deadline)
        guard case .nodeOverview(let overview) = response else { throw response.unexpected }
        return overview
    }
}
