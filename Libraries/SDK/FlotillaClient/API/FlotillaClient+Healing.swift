import FlotillaWire
import NIOCore

extension FlotillaClient {
    /// Waits until a node is ready.
    ///
    /// A node is ready when it runs on the data directory that the fleet expects, and its member is an up-to-date voter
    /// in every cluster that depends on the node. A ready node remains ready until it restarts.
    ///
    /// - Parameters:
    ///   - name: The node to wait for, or `nil` for the node at the client's first endpoint.
    ///   - timeout: The time limit for the whole call, or `nil` to use ``ClientConfiguration/timeout``.
    /// - Throws: `FlotillaError`. The codes include:
    ///   - `notUpToDate` if the node is not ready in time. The message explains what the node is waiting for.
    ///   - `unreachable` if the node cannot be reached.
    public func waitUntilReady(_ name: NodeName? = nil, timeout: Duration? = nil) async throws {
        let deadline = deadline(timeout)
        let address = if let name { try await address(of: name, deadline) } else { try await endpoints()[0] }
        while true {
            do { return try await perform(.awaitReadiness(store: nil), at: address, of: name, deadline) } catch {
                // A node holds a request for at most one minute, so repeat the request until the deadline.
                guard error.code == .notUpToDate, deadline - .now() > .seconds(1) else { throw error }
            }
        }
    }

    /// Releases the name of a cluster whose data is permanently lost, so that a new cluster can use the name.
    ///
    /// - Parameters:
    ///   - name: The name to release.
    ///   - force: Whether to release the name even if nodes are unreachable. If such a node returns with the old
    ///     cluster, two clusters may have the same name.
    ///   - timeout: The time limit for the whole call, or `nil` to use ``ClientConfiguration/timeout``.
    /// - Throws: `FlotillaError`. The codes include:
    ///   - `refused` if a node hosts a member of the cluster, or if a node is unreachable and `force` is `false`.
    ///   - `unknownCluster` if the name is not in use.
    ///   - `outcomeUnknown` if no response arrived.
    public func forgetCluster(_ name: ClusterName, force: Bool = false, timeout: Duration? = nil) async throws {
        let deadline = deadline(timeout)
        let address = try await connectedNodes(deadline)[0].address
        do { try await perform(.forgetCluster(name, isForced: force), at: address, deadline) } catch {
            throw error.treatingTimeoutAsUnknown
        }
    }

    /// Returns the clusters that are in the catalogue but have no member on any node. An operator must restore these
    /// clusters or release their names.
    ///
    /// - Parameter seen: The clusters that the caller has just listed. If they cover the catalogue, the nodes are not
    ///   asked for their clusters again.
    /// - Throws: `FlotillaError` with the code `noLeader` if the catalogue does not respond, or `unreachable` if a node
    ///   does not respond.
    package func lostClusters(besides seen: [ClusterName]) async throws -> [ClusterName] {
        try await lostClusters(besides: seen) {
            let list = try await clusterList()
            guard list.silent.isEmpty else { return nil }
            // The list omits a staged member that is about to take the name of a deleted cluster.
            var names = list.clusters.map(\.name)
            for node in try await nodes() where list.nodes.contains(node.name) {
                names += try await firstPageOfOverview(at: node.address, timeout: configuration.timeout).restores.map(
                    \.cluster)
            }
            return names
        }
    }

    /// Like `lostClusters(besides:)`, with a function that lists the clusters again, or returns `nil` if a node does
    /// not respond.
    func lostClusters(
        besides seen: [ClusterName], list: () async throws -> [ClusterName]?
    ) async throws -> [ClusterName] {
        let suspects = try await registeredNames().subtracting(seen)
        guard !suspects.isEmpty else { return [] }
        // Report a cluster as lost only if it is in the catalogue both before and after the listing in which it is
        // missing, because clusters may be started or deleted concurrently.
        guard let names = try await list() else { throw FlotillaError(.unreachable, "a node has stopped responding") }
        return suspects.subtracting(names).intersection(try await registeredNames()).sorted()
    }

    /// Returns the names in the catalogue, or an empty set if the fleet has no catalogue. Asks all nodes, although only
    /// the node of the catalogue's leader returns the names.
    ///
    /// - Parameter nodes: The only nodes to ask, or `nil` for all nodes.
    func registeredNames(from nodes: Set<NodeID>? = nil) async throws -> Set<ClusterName> {
        let deadline = deadline(nil)
        let connected =
            if let nodes { try await connectedNodes(deadline).filter { nodes.contains($0.node.id) } } else {
                try await wholeFleet(deadline).connected
            }
        let answers = await askEach(connected) { address in
            var names: [ClusterName] = []
            while true {
                let request = HealingRequest(.listNames(after: names.last), timeoutMilliseconds: 0)
                let response = try await self.send(.healing(request), to: address, deadline)
                guard case .clusters(let page) = response else { throw response.unexpected }
                names += page.clusters.map(\.name)
                guard page.more, !page.clusters.isEmpty else { return names }
            }
        }
        let lists = answers.compactMap(\.value)
        let hasCatalogue = answers.contains { answer in
            guard case .failure(let error) = answer.result else { return true }
            return (error as? FlotillaError)?.code != .unsupported
        }
        guard !lists.isEmpty || !hasCatalogue else {
            throw FlotillaError(.noLeader, "the catalogue of names does not respond")
        }
        return Set(lists.joined())
    }

    func perform(
        _ action: HealingRequest.Action, at address: NodeAddress, of node: NodeName? = nil, _ deadline: NIODeadline
    ) async throws(FlotillaError) {
        let request = HealingRequest(action, timeoutMilliseconds: deadline.millisecondsLeft)
        let response = try await send(.healing(request), to: address, of: node, deadline)
        guard case .done = response else { throw response.unexpected }
    }

    func endpoints() async throws(FlotillaError) -> [NodeAddress] {
        try await onLoop { core, complete in complete(.success(core.endpoints)) }
    }
}
