import FlotillaMachines
import FlotillaWire
import NIOCore

/// Clusters on nodes that the fleet chooses. One node asks all others whether they hold the name, and proposes nodes if none
/// does. The first election of the cluster checks the name once more, so of two starts at the same time one fails.
extension FlotillaClient {
    /// Starts a cluster on nodes that the fleet chooses, and returns once it has a leader.
    ///
    /// Nodes that are up come first, then as many zones as possible; the name decides the rest. Nodes that are leaving get
    /// no members.
    ///
    /// - Parameters:
    ///   - machine: the name of the state machine, as registered at the nodes.
    ///   - settings: the encoded configuration of the state machine.
    ///   - size: how many members the cluster gets, 1 to 15.
    /// - Throws: `FlotillaError` with `clusterExists` if a node holds the name; `refused` if the fleet has too few nodes;
    ///   `unreachable` if a cluster of the name exists on nodes that are silent, or if the catalogue of names does not
    ///   answer. Otherwise as the call that names the nodes.
    @_documentation(visibility: internal)
    public func startCluster(
        _ name: ClusterName, machine: String, settings: ByteBuffer = ByteBuffer(), size: Int, timeout: Duration? = nil
    ) async throws -> ClusterStarted {
        guard (1...Limits.members).contains(size) else {
            throw FlotillaError(.invalidArgument, "\(size) members, a cluster has 1 to \(Limits.members)")
        }
        let deadline = deadline(timeout)
        let search = try await settledSearch(for: name, size: size, deadline)
        if let holder = search.holder { throw holder.nameIsTaken }
        guard search.proposal.count == size else {
            throw FlotillaError(
                .refused,
                "\(size) members need as many nodes, but only these can take one: "
                    + search.proposal.sorted().map(\.description).joined(separator: ", "))
        }
        return try await startCluster(
            name, machine: machine, settings: settings, on: search.proposal, up: search.nodesUp, .chosen, deadline)
    }

    /// Starts a cluster unless there is one. That takes one request if there is.
    ///
    /// - Parameters:
    ///   - nodes: the nodes of a new cluster; empty for those that the fleet chooses.
    ///   - size: how many it chooses. With fewer nodes, the cluster grows as nodes join.
    /// - Returns: the name of the cluster's state machine.
    package func findOrStartCluster(
        _ name: ClusterName, machine: String, settings: ByteBuffer = ByteBuffer(), on nodes: [NodeName], size: Int,
        timeout: Duration?
    ) async throws -> String {
        let deadline = deadline(timeout)
        try await waitForOwnStore(deadline)
        while true {
            let search = try await settledSearch(for: name, size: nodes.isEmpty ? size : nil, deadline)
            if let holder = search.holder {
                guard holder.isAlive else { throw holder.state == .lost ? holder.nameIsTaken : notSettled(name) }
                return holder.machine
            }
            do {
                _ = try await startCluster(
                    name, machine: machine, settings: settings, on: nodes.isEmpty ? search.proposal : nodes,
                    up: search.nodesUp, intent: nodes.isEmpty ? Intent(voters: size, isManaged: true) : nil,
                    nodes.isEmpty ? .chosen : .named, deadline)
                return machine
            } catch let error as FlotillaError {
                // Somebody else may be starting it at the same time.
                guard [.clusterExists, .clusterNotFormed, .deleted].contains(error.code), hasTime(until: deadline)
                else {
                    throw error.code == .clusterExists ? notSettled(name) : error
                }
            }
            try await pause(before: deadline)
        }
    }

    /// Whether a node that answers has a server of this name.
    package func isNameHeld(_ name: ClusterName) async throws -> Bool {
        try await searchOwnFleet(for: name, size: nil, deadline(nil)).0.holder != nil
    }

    /// The silent endpoints that may have a cluster which the fleet does not know. If the fleet that answers has fewer nodes
    /// than this client has endpoints, its nodes may have lost their disks and formed a second fleet.
    package func silentEndpoints(thatMayHave name: ClusterName) async throws -> [NodeAddress] {
        guard try await !isNameHeld(name) else { return [] }
        let (addresses, limit) = (Set(try await endpoints()), deadline(.seconds(2)))
        let sizes = await withTaskGroup(of: (NodeAddress, ClientResponse?).self) { group in
            // Any error counts as silence.
            for address in addresses {
                group.addTask { (address, try? await self.send(.listNodes(after: nil), to: address, limit)) }
            }
            return await group.reduce(into: [NodeAddress: Int]()) { sizes, answer in
                if case .nodes(let page)? = answer.1 { sizes[answer.0] = page.nodes.count }
            }
        }
        return sizes.values.min() ?? 0 < addresses.count ? Array(addresses.subtracting(sizes.keys)) : []
    }

    private func notSettled(_ name: ClusterName) -> FlotillaError {
        FlotillaError(.timeout, "another caller is still starting or deleting cluster \(name); try again")
    }

    /// Whether there is time for another request, and for its error to come back.
    private func hasTime(until deadline: NIODeadline) -> Bool { deadline - .now() > .milliseconds(200) }

    /// Asks again while the answer may change in a moment: a cluster of the name is being started or deleted, or too many
    /// nodes are silent.
    ///
    /// - Parameter size: `nil` if the caller names the nodes, and only wants to know which are up.
    private func settledSearch(for name: ClusterName, size: Int?, _ deadline: NIODeadline) async throws -> ClusterSearch
    {
        while true {
            let (search, doubt) = try await searchOwnFleet(for: name, size: size, deadline)
            if let holder = search.holder {
                if holder.isAlive || holder.state == .lost || !hasTime(until: deadline) { return search }
            } else {
                let obstacle = doubt ?? (size != nil || search.isRegistered ? search.obstacle : "")
                if obstacle.isEmpty { return search }
                guard hasTime(until: deadline) else { throw FlotillaError(.unreachable, obstacle) }
            }
            try await pause(before: deadline)
        }
    }

    /// A node without peers that has lost its disk looks like a new fleet. So it is believed only if all endpoints say the same.
    ///
    /// - Returns: also why no cluster may be started, whatever the search says.
    private func searchOwnFleet(
        for name: ClusterName, size: Int?, _ deadline: NIODeadline
    ) async throws -> (ClusterSearch, doubt: String?) {
        let fleet = companion("fleet") { KnownFleet() }
        let first = try await search(for: name, size: size, deadline)
        if fleet.admits(first) && !first.isFromBlankNode || first.holder != nil { return (first, nil) }
        let request = FleetRequest.findCluster(name, size: UInt8(clamping: size ?? Limits.members))
        let limit = NIODeadline.now() + min(.seconds(2), .nanoseconds((deadline - .now()).nanoseconds / 2))
        let addresses = try await endpoints()
        let answers = await withTaskGroup(of: (NodeAddress, ClientResponse?).self) { group in
            // Any error leaves the question open.
            for address in addresses { group.addTask { (address, try? await self.ask(request, at: address, limit)) } }
            return await group.reduce(into: [NodeAddress: ClientResponse]()) { $0[$1.0] = $1.1 }
        }
        for case .fleet(.search(let other))? in addresses.map({ answers[$0] })
        where !other.isFromBlankNode && fleet.admits(other) {
            return (other, nil)
        }
        let unknown = "can't determine whether cluster \(name) already exists"
        guard fleet.admits(first) else {
            return (
                first,
                """
                \(unknown): no node of the fleet that this client has used is reachable. To use another fleet, restart \
                the client
                """
            )
        }
        let silent = addresses.filter { answers[$0] == nil }.map(\.description).joined(separator: ", ")
        return (
            first,
            silent.isEmpty
                ? nil : "\(unknown): only empty nodes without peers respond, and these endpoints don't: \(silent)"
        )
    }

    /// Has a node ask the others who holds a name. Nodes of earlier releases are asked by the client.
    func search(for name: ClusterName, size: Int?, _ deadline: NIODeadline) async throws -> ClusterSearch {
        let request = FleetRequest.findCluster(name, size: UInt8(clamping: size ?? Limits.members))
        guard let response = try await askAnyNode(request, deadline) else {
            if let holder = try await locateHolder(of: name, deadline) { return ClusterSearch(holder: holder) }
            guard let size else { return ClusterSearch() }
            return try await proposeOlderNodes(for: name, size: size, deadline)
        }
        guard case .search(var search) = response else { throw response.unexpected }
        if search.holder == nil, search.hasOlderNodes { search.holder = try await locateHolder(of: name, deadline) }
        return search
    }

    // MARK: Nodes of earlier releases

    /// A running server of a cluster, as `locate` finds it.
    private func locateHolder(of name: ClusterName, _ deadline: NIODeadline) async throws -> ServerSummary? {
        do {
            let found = try await cluster(name, of: Counter.self).location(timeout: timeLeft(until: deadline))
            let member = found.configuration.member(found.local) ?? found.configuration.members[0]
            return ServerSummary(
                name: name, node: member.id.node, cluster: found.cluster, uid: member.uid, machine: found.machine,
                state: .running, configuration: found.configuration)
        } catch let error as FlotillaError where error.code == .unknownCluster {
            return nil
        }
    }

    /// Chooses among the nodes that answer, in a fleet that keeps no roster.
    private func proposeOlderNodes(
        for name: ClusterName, size: Int, _ deadline: NIODeadline
    ) async throws -> ClusterSearch {
        let (nodes, silent) = try await overviews(timeout: timeLeft(until: deadline) / 2)
        if nodes.isEmpty, let first = silent.first {
            // It may be forbidden.
            _ = try await overview(at: first.address, deadline)
        }
        let zones = Dictionary(nodes.map { ($0.node.name, $0.zone) }) { first, _ in first }
        let down = silent.compactMap(\.name)
        var placement = Placement(on: nodes.map(\.node.name) + down, down: Set(down), zones: zones)
        let proposal = placement.place(name, size: size)
        // The first elections of these nodes don't check the name, and a silent node without a name can't get a member.
        let isUnsure = silent.count > proposal.count / 2 || down.count < silent.count && proposal.count < size
        let obstacle =
            """
            can't determine whether cluster \(name) already exists, since nodes are unreachable: \
            \(silent.map(\.description).joined(separator: "; ")). Name the nodes that should host it
            """
        return ClusterSearch(
            proposal: proposal, upCount: proposal.count { !down.contains($0) }, obstacle: isUnsure ? obstacle : "")
    }
}

extension ClusterSearch {
    fileprivate var nodesUp: [NodeName] { Array(proposal.prefix(upCount)) }
}

extension ServerSummary {
    /// The error for a new cluster of this server's name.
    fileprivate var nameIsTaken: FlotillaError {
        let advice =
            state == .lost
            ? "; its member is in the lost state: restore the cluster, or delete the member "
                + "(flotilla server delete \(id))"
            : ""
        return FlotillaError(.clusterExists, "node \(node) already has a cluster named \(name)\(advice)")
    }
}
