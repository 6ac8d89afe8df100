import FlotillaWire
import NIOCore

/// Discovers the fleet's nodes, starting with the endpoints and continuing with the nodes that connected nodes list.
extension ClientCore {
    /// How long the client uses a node's list of nodes before requesting the list again.
    private static let listValidity = TimeAmount.seconds(1)
    /// The timeout of a request for a node's list of nodes.
    private static let listTimeout = TimeAmount.seconds(1)
    /// How long the client remembers a disconnected node that no other node lists any more.
    private static let nodeMemory = TimeAmount.seconds(60)
    /// The maximum number of nodes that the client remembers.
    private static let nodesMax = 4 * Limits.nodesPerPage

    /// Calls back once each node of the fleet is connected or could not be reached, or the deadline has passed.
    ///
    /// - Parameter wanted: if this node is found, the call does not wait for the others.
    func waitForFleet(wanting wanted: NodeName? = nil, deadline: NIODeadline, complete: @escaping () -> Void) {
        fleetWaiters.append(FleetWaiter(wanted: wanted, deadline: deadline, complete: complete))
        for address in endpoints { connect(link(address, lane: 0)) }
        checkFleetWaiters()
        guard !fleetWaiters.isEmpty else { return }
        eventLoop.assumeIsolated().scheduleTask(deadline: deadline) { self.checkFleetWaiters() }
    }

    /// Continues the node discovery, and completes the `waitForFleet` calls whose condition is met or whose deadline
    /// has passed.
    func checkFleetWaiters() {
        guard !fleetWaiters.isEmpty else { return }
        let now = NIODeadline.now()
        let connected = Set(connectedNodes.map(\.node.name))
        finishFleetWaiters { waiter in
            waiter.deadline <= now || waiter.wanted.map(connected.contains) ?? false
        }
        guard !fleetWaiters.isEmpty else { return }
        if !isShutDown { discoverNodes() }
        if isShutDown || hasTriedFleet { finishFleetWaiters { _ in true } }
    }

    private func finishFleetWaiters(where isOver: (FleetWaiter) -> Bool) {
        let waiters = fleetWaiters.filter(isOver)
        fleetWaiters.removeAll(where: isOver)
        for waiter in waiters { waiter.complete() }
    }

    private var hasTriedFleet: Bool {
        hasTriedAllEndpoints && !isListingNodes && nodesBeyondEndpoints.allSatisfy { hasTried($0.address) }
    }

    /// Whether a request for a node's list of nodes is in flight.
    var isListingNodes: Bool { links.contains { $0.isListingNodes } }

    /// Asks the connected nodes for their lists of nodes, and connects to all nodes that are known so far.
    func discoverNodes() {
        for link in links where link.key.lane == 0 { askForNodes(link) }
        for node in nodesBeyondEndpoints { connect(link(node.address, lane: 0)) }
    }

    /// The known nodes that are not reached through an endpoint. A connected node has the address of its connection,
    /// because the address that other nodes report may be unreachable from this client.
    var nodesBeyondEndpoints: [NodePage.Node] {
        guard !knownNodes.isEmpty else { return [] }
        let places = Dictionary(
            connectedNodes.map { ($0.node.name, $0.address) }, uniquingKeysWith: { first, _ in first })
        return knownNodes.map { NodePage.Node(name: $0.key, address: places[$0.key] ?? $0.value) }
            .filter { !endpoints.contains($0.address) }.sorted { $0.name < $1.name }
    }

    private func askForNodes(_ link: NodeLink) {
        guard let connection = link.connection, !link.isListingNodes,
            link.nodesListedAt.map({ $0 + Self.listValidity <= .now() }) ?? true
        else { return }
        link.isListingNodes = true
        ask(link, connection, forNodesAfter: nil)
        ensureSweep()
    }

    private func ask(_ link: NodeLink, _ connection: NodeConnection, forNodesAfter name: NodeName?) {
        let request = PendingRequest(request: .listNodes(after: name), deadline: .now() + Self.listTimeout) { answer in
            if case .success(.nodes(let page)) = answer {
                for node in page.nodes
                where self.knownNodes.count < Self.nodesMax || self.knownNodes[node.name] != nil {
                    self.knownNodes[node.name] = node.address
                    self.nodesLastListed[node.name] = .now()
                    self.checkLinks(to: node.name, at: node.address)
                }
                if page.more, let last = page.nodes.last, name.map({ $0 < last.name }) ?? true,
                    self.knownNodes.count < Self.nodesMax, link.connection == connection
                {
                    return self.ask(link, connection, forNodesAfter: last.name)
                }
            }
            // Finish the listing even if the request failed. The client then knows only
            // the endpoints and the members' nodes.
            link.isListingNodes = false
            link.nodesListedAt = .now()
            if case .success = answer { self.forgetOldNodes() }
            for cluster in self.clusters where cluster.isLocating && cluster.asksAllNodes {
                self.askAllNodes(cluster)
            }
            self.checkFleetWaiters()
            self.endTurn()
        }
        connection.send(request)
    }

    /// Removes a node from the known nodes, so that discovery no longer connects to it.
    func forget(_ name: NodeName) {
        knownNodes[name] = nil
        nodesLastListed[name] = nil
    }

    /// Forgets disconnected nodes that have not been listed for `nodeMemory`. Such a node may have been removed from
    /// the fleet, perhaps by another client.
    private func forgetOldNodes() {
        let oldest = NIODeadline.now() - Self.nodeMemory
        for (name, nodesListedAt) in nodesLastListed where nodesListedAt < oldest {
            if knownNodes[name].map({ link($0, lane: 0).connection == nil }) ?? true { forget(name) }
        }
    }

    // MARK: Reachable nodes

    /// Calls back once any node is connected, or with `unreachable` when the deadline has passed.
    func waitUntilReachable(deadline: NIODeadline, complete: @escaping (Result<Void, FlotillaError>) -> Void) {
        reachableWaiters.append((deadline, complete))
        for address in endpoints { connect(link(address, lane: 0)) }
        checkReachableWaiters()
        guard !reachableWaiters.isEmpty else { return }
        eventLoop.assumeIsolated().scheduleTask(deadline: deadline) { self.checkReachableWaiters() }
    }

    /// Completes the `waitUntilReachable` calls if a node is connected. Otherwise fails the calls that have timed out
    /// or cannot succeed.
    func checkReachableWaiters() {
        checkFleetWaiters()
        guard !reachableWaiters.isEmpty else { return }
        if links.contains(where: { $0.key.lane == 0 && $0.connection != nil }) {
            let waiters = reachableWaiters
            reachableWaiters = []
            for waiter in waiters { waiter.complete(.success(())) }
            return
        }
        let now = NIODeadline.now()
        let isHopeless = isShutDown || endpoints.allSatisfy { link($0, lane: 0).isRefused }
        let expired = reachableWaiters.filter { $0.deadline <= now || isHopeless }
        reachableWaiters.removeAll { $0.deadline <= now || isHopeless }
        let reasons = silentNodes.map(\.description).joined(separator: "; ")
        for waiter in expired {
            waiter.complete(
                .failure(refusalByAllNodes ?? FlotillaError(.unreachable, "no node could be reached: \(reasons)")))
        }
    }

    /// The connected nodes without duplicates, in the order in which their links were created.
    var connectedNodes: [(address: NodeAddress, node: Hello.Node)] {
        var known: Set<NodeID> = []
        return links.compactMap { link in
            guard link.key.lane == 0, let node = link.node, known.insert(node.id).inserted else { return nil }
            return (link.key.address, node)
        }
    }

    // MARK: Unreachable nodes

    /// Returns whether an address is connected or has had a failed connection attempt.
    func hasTried(_ address: NodeAddress) -> Bool {
        let link = link(address, lane: 0)
        return link.connection != nil || link.failedAt != nil
    }

    /// Whether the last attempt to connect to an address failed.
    func isOutOfReach(_ address: NodeAddress) -> Bool {
        let link = link(address, lane: 0)
        return link.connection == nil && link.failedAt != nil
    }

    /// The nodes that are not connected, with the reasons as far as they are known.
    var silentNodes: [SilentNode] {
        let told = nodesBeyondEndpoints.map { ($0.name as NodeName?, $0.address) }
        let given = endpoints.map { address in (knownNodes.first { $0.value == address }?.key, address) }
        return (given + told).compactMap { name, address in
            let link = link(address, lane: 0)
            if let found = link.node?.name {
                guard let name, found != name else { return nil }
                return SilentNode(name: name, address: address, reason: "node \(found) is there")
            }
            let problem = security == nil ? certificateProblem : nil
            var reason = problem ?? link.lastError?.message ?? "not connected in time"
            // Add the node's name to the message, because the client may have learned the name only after the error.
            if reason.hasPrefix("\(address) ") { reason = title(of: address) + reason.dropFirst("\(address)".count) }
            return SilentNode(
                name: name, address: address, reason: reason, isEndpoint: endpoints.contains(address))
        }
    }

    /// Returns the description of a node for error messages: its address, and its name if the name is known.
    func title(of address: NodeAddress) -> String {
        nodeName(at: address).map { "node \($0) (\(address))" } ?? "\(address)"
    }

    /// Returns the name of the node that advertises an address, as far as the client knows.
    func nodeName(at address: NodeAddress) -> NodeName? {
        knownNodes.first { $0.value == address }?.key
            ?? clusters.lazy.compactMap(\.located).flatMap(\.configuration.members).first { $0.address == address }?.id
            .node
    }
}

/// A pending `waitForFleet` call, which completes once the client has tried to connect to every node.
struct FleetWaiter {
    /// If set, the wait ends as soon as this node is connected.
    var wanted: NodeName?
    var deadline: NIODeadline
    var complete: () -> Void
}
