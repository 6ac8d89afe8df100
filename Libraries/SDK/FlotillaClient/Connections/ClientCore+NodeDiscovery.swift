import FlotillaWire
import NIOCore

/// The nodes of the fleet: the endpoints, and the nodes that these know.
extension ClientCore {
    /// How long a node's list of nodes counts as current.
    private static let listValidity = TimeAmount.seconds(1)
    /// How long a node may take to send its list.
    private static let listTimeout = TimeAmount.seconds(1)
    /// How long the client remembers a node that can't be reached and is on no list any more.
    private static let nodeMemory = TimeAmount.seconds(60)
    /// The most nodes that are remembered.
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

    /// Calls back those whose wait for the fleet is over.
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

    /// Whether a node is sending its list at the moment.
    var isListingNodes: Bool { links.contains { $0.isListingNodes } }

    /// Asks the connected nodes for other nodes, and connects to these.
    func discoverNodes() {
        for link in links where link.key.lane == 0 { askForNodes(link) }
        for node in nodesBeyondEndpoints { connect(link(node.address, lane: 0)) }
    }

    /// The known nodes that are not reached through an endpoint. If a node is connected, this uses the address of the
    /// connection, not the one that other nodes have given: that one may not work from here.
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
                }
                if page.more, let last = page.nodes.last, name.map({ $0 < last.name }) ?? true,
                    self.knownNodes.count < Self.nodesMax, link.connection == connection
                {
                    return self.ask(link, connection, forNodesAfter: last.name)
                }
            }
            // A node of an older release does not know this request. The client then only has the endpoints and the
            // members of clusters.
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

    /// Stops looking for a node.
    func forget(_ name: NodeName) {
        knownNodes[name] = nil
        nodesLastListed[name] = nil
    }

    /// The fleet may have forgotten a node, perhaps at the request of another client.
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

    /// Calls back those whose wait for a connected node is over.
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

    /// The connected nodes, each once, in the order of their first use.
    var connectedNodes: [(address: NodeAddress, node: Hello.Node)] {
        var known: Set<NodeID> = []
        return links.compactMap { link in
            guard link.key.lane == 0, let node = link.node, known.insert(node.id).inserted else { return nil }
            return (link.key.address, node)
        }
    }

    // MARK: Unreachable nodes

    /// Whether an address is connected, or could not be reached.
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
            // The name of the node may have become known only after the error.
            if reason.hasPrefix("\(address) ") { reason = title(of: address) + reason.dropFirst("\(address)".count) }
            return SilentNode(
                name: name, address: address, reason: reason, isEndpoint: endpoints.contains(address))
        }
    }

    /// How error messages call the node at an address: by its name, if that is known.
    func title(of address: NodeAddress) -> String {
        let member = clusters.lazy.compactMap(\.located).flatMap(\.configuration.members).first {
            $0.address == address
        }
        let name = knownNodes.first { $0.value == address }?.key ?? member?.id.node
        return name.map { "node \($0) (\(address))" } ?? "\(address)"
    }
}

/// Called back once the client has tried to connect to each node.
struct FleetWaiter {
    /// If set, the wait ends as soon as this node is connected.
    var wanted: NodeName?
    var deadline: NIODeadline
    var complete: () -> Void
}
