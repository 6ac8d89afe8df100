import FlotillaMachines
import FlotillaWire
import NIOCore

/// Starting clusters on nodes that the fleet chooses. One node asks all other nodes whether the name is in use, and
/// proposes a placement if the name is free. The cluster's first election checks the name again, so only one of two
/// concurrent starts succeeds.
extension FlotillaClient {
    /// Starts a cluster on nodes that the fleet chooses, and waits until the cluster has a leader.
    ///
    /// The fleet prefers running nodes, and then spreads the members over as many zones as possible. The cluster's name
    /// breaks ties. Nodes that are leaving the fleet get no members.
    ///
    /// - Parameters:
    ///   - machine: The name under which the state machine is registered on the nodes.
    ///   - settings: The encoded configuration of the state machine.
    ///   - size: The number of members, from 1 to 15.
    /// - Throws: The errors of `startCluster(_:machine:settings:nodes:timeout:)`, or `FlotillaError` with these codes:
    ///   - `clusterExists` if a node hosts a cluster with this name.
    ///   - `refused` if the fleet has too few nodes.
    ///   - `unreachable` if a cluster with this name exists on unreachable nodes, or if the catalogue of cluster names
    ///     does not respond.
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

    /// Starts a cluster unless a cluster with this name exists. Finding an existing cluster takes a single request.
    ///
    /// - Parameters:
    ///   - nodes: The nodes for a new cluster, or an empty array to let the fleet choose.
    ///   - size: The number of nodes that the fleet chooses. In a smaller fleet, the cluster grows as nodes join.
    ///   - replacesTree: Whether to start a cluster with the name of a deleted tree, instead of throwing `deleted`.
    /// - Returns: The name of the cluster's state machine.
    package func findOrStartCluster(
        _ name: ClusterName, machine: String, settings: ByteBuffer = ByteBuffer(), on nodes: [NodeName], size: Int,
        replacesTree: Bool = true, timeout: Duration?
    ) async throws -> String {
        let deadline = deadline(timeout)
        try await waitForOwnStore(deadline)
        while true {
            let search = try await settledSearch(for: name, size: nodes.isEmpty ? size : nil, deadline)
            if let holder = search.holder {
                guard holder.isAlive else { throw holder.state == .lost ? holder.nameIsTaken : notSettled(name) }
                return holder.machine
            }
            guard replacesTree || !search.hadEarlierTree else {
                throw FlotillaError(.deleted, "the tree \(name) was deleted, and is not created again automatically")
            }
            do {
                _ = try await startCluster(
                    name, machine: machine, settings: settings, on: nodes.isEmpty ? search.proposal : nodes,
                    up: search.nodesUp, intent: nodes.isEmpty ? Intent(voters: size, isManaged: true) : nil,
                    nodes.isEmpty ? .chosen : .named, deadline)
                return machine
            } catch let error as FlotillaError {
                // Retry after these errors, because another client may be starting the same cluster concurrently.
                guard [.clusterExists, .clusterNotFormed, .deleted].contains(error.code), hasTime(until: deadline)
                else {
                    throw error.code == .clusterExists ? notSettled(name) : error
                }
            }
            try await pause(before: deadline)
        }
    }

    /// Returns the name of a cluster's state machine, or `nil` if the fleet has no cluster with this name. Unlike a
    /// request through a handle, the search leaves no state in the client.
    ///
    /// - Throws: `FlotillaError` with `unreachable` if the cluster may exist on unreachable nodes.
    package func machine(ofCluster name: ClusterName) async throws -> String? {
        try await settledSearch(for: name, size: 3, deadline(nil)).holder?.machine
    }

    /// Returns whether the fleet has had a tree with this name other than the present cluster, if there is one.
    package func hadEarlierTree(named name: ClusterName) async throws -> Bool {
        try await search(for: name, size: nil, deadline(nil)).hadEarlierTree
    }

    /// Returns whether any responding node hosts a member of a cluster with this name.
    package func isNameHeld(_ name: ClusterName) async throws -> Bool {
        try await searchOwnFleet(for: name, size: nil, deadline(nil)).0.holder != nil
    }

    /// Returns the unreachable endpoints that may host a cluster that is unknown to the responding nodes. If the
    /// responding fleet has fewer nodes than the client has endpoints, those nodes may have lost their data directories
    /// and formed a second fleet.
    package func silentEndpoints(thatMayHave name: ClusterName) async throws -> [NodeAddress] {
        guard try await !isNameHeld(name) else { return [] }
        let (addresses, limit) = (Set(try await endpoints()), deadline(.seconds(2)))
        let sizes = await withTaskGroup(of: (NodeAddress, ClientResponse?).self) { group in
            // An endpoint that fails with any error is considered unreachable.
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

    /// Returns whether enough time remains to send another request and receive its error response.
    private func hasTime(until deadline: NIODeadline) -> Bool { deadline - .now() > .milliseconds(200) }

    /// Searches for a name, and retries while the result may be temporary: a cluster with the name is being started or
    /// deleted, or too many nodes are unreachable.
    ///
    /// - Parameter size: The number of nodes to propose, or `nil` if the caller chooses the nodes and only needs to
    ///   know which nodes are up.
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

    /// Searches for a name in the fleet that this client has used so far.
    ///
    /// A node that has no peers and has lost its data directory looks like a new fleet. Its result is therefore trusted
    /// only if all endpoints agree.
    ///
    /// - Returns: The search result. If `doubt` is set, it explains why no cluster may be started regardless of the
    ///   result.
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
            // An endpoint that fails with any error is considered unreachable, so the search remains inconclusive.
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

    /// Asks one node to search the fleet for a cluster name.
    func search(for name: ClusterName, size: Int?, _ deadline: NIODeadline) async throws -> ClusterSearch {
        let request = FleetRequest.findCluster(name, size: UInt8(clamping: size ?? Limits.members))
        let response = try await askAnyNode(request, deadline)
        guard case .search(let search) = response else { throw response.unexpected }
        return search
    }
}

extension ClusterSearch {
    fileprivate var nodesUp: [NodeName] { Array(proposal.prefix(upCount)) }
}

extension ServerSummary {
    /// The error for an attempt to start another cluster with the name of this member's cluster.
    fileprivate var nameIsTaken: FlotillaError {
        let advice =
            state == .lost
            ? "; its member is in the lost state: restore the cluster, or delete the member "
                + "(\(command: "flotilla server delete \(id)"))"
            : ""
        return FlotillaError(.clusterExists, "node \(node) already has a cluster named \(name)\(advice)")
    }
}
