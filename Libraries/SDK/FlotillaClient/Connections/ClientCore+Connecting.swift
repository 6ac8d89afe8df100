import FlotillaDNS
import FlotillaSecurity
import FlotillaWire
import Logging
import NIOCore
import NIOPosix

#if canImport(Glibc)
    import Glibc
#elseif canImport(Musl)
    import Musl
#endif

extension ClientCore {
    /// A connection is closed if a node does not acknowledge any data for this many times `suspicionTimeout`.
    private static let silenceFactor = 5
    /// How long the client considers a node unreachable after a failed connection attempt.
    private static let failureMemory = TimeAmount.seconds(10)

    /// Returns the link to an address, and creates the link if necessary. If the node that advertises this address is
    /// already connected at another address, returns that link instead.
    ///
    /// - Parameter name: The wanted node, if the caller knows it. Several nodes can advertise one address by mistake.
    func link(_ address: NodeAddress, of name: NodeName? = nil, lane: Int) -> NodeLink {
        func isWanted(_ link: NodeLink) -> Bool { link.node.map { name == nil || $0.name == name } ?? false }
        func advertising(lane: Int) -> NodeLink? {
            links.first { $0.key.lane == lane && $0.node?.address == address && isWanted($0) }
        }
        let key = LinkKey(address: address, lane: lane)
        let known = links.first { $0.key == key }
        if let known, isWanted(known) { return known }
        if let link = advertising(lane: lane) { return link }
        // If the address leads to another node, open this lane at the address at which the first lane has found the
        // node.
        guard known?.node != nil, let first = advertising(lane: 0) else { return link(at: key) }
        return link(at: LinkKey(address: first.key.address, lane: lane))
    }

    /// Returns the link to a member's node.
    func link(to target: Target, lane: Int = 0) -> NodeLink { link(target.address, of: target.id?.node, lane: lane) }

    /// Returns the link with exactly this address and lane, and creates the link if necessary.
    func link(at key: LinkKey) -> NodeLink {
        if let known = links.first(where: { $0.key == key }) { return known }
        let link = NodeLink(key: key, backOff: makeBackOff())
        links.append(link)
        return link
    }

    /// Whether every endpoint is connected or has had a failed connection attempt.
    var hasTriedAllEndpoints: Bool { endpoints.allSatisfy(hasTried) }

    /// Starts to connect, unless the link is connected or connecting already.
    @discardableResult
    func connect(_ link: NodeLink) -> NodeLink {
        guard case .idle = link.state, !isShutDown else { return link }
        // Wait until the certificates are loaded, because the connection would otherwise be unencrypted.
        guard security != nil || configuration.certsDirectory == nil else { return link }
        // Discard an old failure, because it says nothing about the node's current state.
        if let failedAt = link.failedAt, failedAt + Self.failureMemory < .now() { link.failedAt = nil }
        let connection = makeConnection(to: link.key.address)
        link.state = .connecting(connection)
        if mayBeBehindBalancer(link) { searchBalancerSoon(beside: connection) }
        dial(connection, security)
        return link
    }

    private func makeConnection(to address: NodeAddress) -> NodeConnection {
        NodeConnection(
            number: allocateConnectionNumber(), address: address, clientNumber: clientNumber,
            isOperator: configuration.isOperator,
            welcomeTime: configuration.connectTimeout.timeAmount, delegate: self)
    }

    /// Opens a connection that is not assigned to a link.
    ///
    /// - Parameter ended: Called with the connection after the handshake, or with `nil` on failure. The callback must
    ///   close the connection or assign it to a link.
    func dialSpare(at address: NodeAddress, ended: @escaping (NodeConnection?) -> Void) {
        let connection = makeConnection(to: address)
        spares[connection.number] = (connection, ended)
        dial(connection, security)
    }

    /// Opens the socket for `connection`.
    ///
    /// - Parameter security: The TLS settings, or `nil` for an unencrypted connection.
    private func dial(_ connection: NodeConnection, _ security: TLSSettings?) {
        let address = connection.address
        let bound = NIOLoopBound(connection, eventLoop: eventLoop)
        let limit = configuration.connectTimeout.timeAmount
        let bootstrap = ClientBootstrap(group: eventLoop)
            .givingUp(afterSilence: configuration.suspicionTimeout * Self.silenceFactor)
            .channelOption(.tcpOption(.tcp_nodelay), value: 1)
            .channelOption(.writeBufferWaterMark, value: .init(low: 256 << 10, high: 1 << 20))
            .channelOption(
                .recvAllocator,
                value: AdaptiveRecvByteBufferAllocator(minimum: 2_048, initial: 16_384, maximum: 1 << 19)
            )
            .connectTimeout(configuration.connectTimeout.timeAmount)
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    try security?.secure(channel, to: address, within: limit)
                    try channel.pipeline.syncOperations.addHandler(bound.value)
                }
            }
        bootstrap.connect(toHost: address.host, port: Int(address.port), on: eventLoop)
            .flatMap { $0.whenSecured(security != nil) }
            .assumeIsolated().whenFailure { error in
                if let failure = error as? TLSFailure {
                    let mayBePlain = self.configuration.takesPlainNodes && security != nil && failure.isFinal
                    guard mayBePlain, !self.isShutDown else { return connection.refused(failure) }
                    return self.dial(connection, nil)
                }
                let text = ConnectFailure(error).text(of: self.title(of: address))
                connection.connectFailed(FlotillaError(.unreachable, text))
            }
    }

    /// Sets the TLS settings for new connections. The first call also opens the connections that were waiting for
    /// certificates.
    func use(_ settings: TLSSettings) {
        let isFirst = security == nil
        security = settings
        guard isFirst else { return }
        for link in links where isWanted(link) { connect(link) }
    }

    func connection(_ connection: NodeConnection, welcomedBy node: Hello.Node) {
        if endpoints == [connection.address] { balancer.reached(node.name) }
        if let spare = spares.removeValue(forKey: connection.number) { return spare.ended(connection) }
        guard let link = link(of: connection) else { return }
        guard let earlier = link.lastNode, earlier != node.id, !endpoints.contains(link.key.address) else {
            return assign(connection, to: node, for: link)
        }
        checkFleet(of: connection, formerly: earlier) { self.assign(connection, to: node, for: link) }
    }

    /// Checks that a node with a new ID at a known address belongs to the same fleet, because addresses can be reused.
    /// Calls `use` if the node's roster contains the `earlier` node or the node of an endpoint, and closes the
    /// connection if the roster contains neither.
    private func checkFleet(of connection: NodeConnection, formerly earlier: NodeID, then use: @escaping () -> Void) {
        let limit = configuration.connectTimeout.timeAmount
        let timer = eventLoop.assumeIsolated().scheduleTask(in: limit) {
            connection.close(FlotillaError(.unreachable, "connected, but no roster came in time"))
        }
        connection.send(
            PendingRequest(request: .fleet(.readRoster), deadline: .now() + limit) { answer in
                timer.cancel()
                guard self.link(of: connection) != nil else { return }
                // Tolerate `forbidden`, because the node has then accepted the client's certificate. After
                // any other error, the node's fleet is unknown.
                if case .failure(let error) = answer, error.code != .forbidden {
                    return connection.close(FlotillaError(.unreachable, "its roster can't be read: \(error.message)"))
                }
                // Accept a node whose fleet cannot be checked. A node that has not been used yet may not
                // have contacted the other nodes.
                guard case .success(.fleet(.roster(let roster))) = answer, roster.nodes.contains(where: \.isUsed)
                else { return use() }
                let known = self.links.filter { self.endpoints.contains($0.key.address) }.compactMap(\.lastNode)
                if (known + [earlier]).contains(where: { roster[$0] != nil }) { return use() }
                connection.close(FlotillaError(.unreachable, "a node of another fleet has this address"))
            })
    }

    /// Puts a connection whose handshake is complete into use as the link's connection.
    func use(_ connection: NodeConnection, to node: Hello.Node, for link: NodeLink) {
        link.lastNode = node.id
        link.firstName = link.firstName ?? node.name
        if connection.address == link.key.address { link.wasReachedDirectly = true }
        logger.debug("connected", metadata: ["node": "\(node.name)", "address": "\(link.key.address)"])
        counters.connectionsOpened += 1
        link.state = .ready(connection)
        link.backOff.reset()
        link.lastError = nil
        link.isRefused = false
        link.loggedRefusal = nil
        link.failedAt = nil
        // Also use this connection for requests that are waiting for the node's advertised address, which may be
        // unreachable from this client.
        for other in links where other === link || isSameNode(other, as: connection) {
            func isForNode(_ pending: PendingRequest) -> Bool {
                other === link || pending.node ?? node.name == node.name
            }
            // Shorten the list before sending. A write can close the connection, which fails every request that is
            // still in the list.
            let waiting = other.waiting.filter(isForNode)
            other.waiting.removeAll(where: isForNode)
            for pending in waiting { connection.send(pending) }
        }
        for cluster in clusters {
            answerLeaderWaiters(of: cluster)
            stopLocatingIfFound(cluster)
            if cluster.isLocating { ask(cluster, at: link.key.address) }
            // When the client's home node connects, ask whether it hosts a member of the cluster, so that local queries
            // can switch back to that member.
            if isHome(link.key.address), let local = cluster.local, local.id?.node != configuration.home {
                ask(cluster, LocateQuestion(address: link.key.address, waits: false))
            }
        }
        retryAttachAtHome()
        flush(clusters)
        checkReachableWaiters()
    }

    func connectionClosed(_ connection: NodeConnection, error: FlotillaError) {
        spares.removeValue(forKey: connection.number)?.ended(nil)
        guard let link = link(of: connection), connection.node == nil, !connection.isRefused, mayBeBehindBalancer(link)
        else {
            return linkFailed(with: connection, error)
        }
        searchBalancer { self.linkFailed(with: connection, error) }
    }

    /// Handles a closed connection: schedules a reconnect, and retries or fails the operations that used the
    /// connection. Does nothing if the link already has another connection.
    private func linkFailed(with connection: NodeConnection, _ error: FlotillaError) {
        guard let link = link(of: connection) else { return }
        let wasReady = link.connection != nil
        if wasReady {
            logger.info("connection lost", metadata: ["address": "\(link.key.address)", "error": "\(error)"])
            counters.connectionsLost += 1
        }
        link.lastError = error
        link.isRefused = connection.isRefused
        // Log that the connection was refused, because calls may succeed through other nodes, and then no error would
        // reveal the problem.
        if link.isRefused, link.loggedRefusal != error {
            link.loggedRefusal = error
            logger.warning("the connection to \(title(of: link.key.address)) is refused: \(error.message)")
        }
        if !wasReady { link.failedAt = .now() }
        reconnectLater(link)
        retryOrFailOperations(of: connection, error)
        let requests = connection.requests.sorted { $0.key < $1.key }
        connection.requests = [:]
        let unknown = FlotillaError(
            .outcomeUnknown,
            "the connection to \(link.key.address) was lost after the request was sent: \(error.message)")
        for (_, pending) in requests { pending.complete(.failure(unknown)) }
        let unsent = link.waiting
        link.waiting = []
        for pending in unsent { pending.complete(.failure(error)) }
        if wasReady {
            for cluster in clusters {
                // Choose another member for local queries, which need not wait for this node to reconnect.
                if cluster.local != nil, !isUsable(cluster.local) { cluster.local = nil }
                reattach(cluster)
            }
        }
        flush(clusters)
        if link.isRefused { failAllIfRefused() }
        checkReachableWaiters()
        endTurn()
    }

    /// Whether a link that is not connected leads to the address which the connected node advertises.
    private func isSameNode(_ link: NodeLink, as connection: NodeConnection) -> Bool {
        link.key.lane == 0 && link.connection == nil && link.key.address == connection.node?.address
    }

    func link(of connection: NodeConnection) -> NodeLink? {
        links.first { link in
            switch link.state {
            case .connecting(connection), .ready(connection): true
            default: false
            }
        }
    }

    /// Connects to a node immediately, skipping the remaining backoff. Called when another node has just reported that
    /// this node hosts a leader.
    func connectAtOnce(to address: NodeAddress) {
        for link in links where link.key.address == address {
            guard case .pausing(let timer) = link.state else { continue }
            timer.cancel()
            link.backOff.reset()
            link.state = .idle
            connect(link)
        }
    }

    /// Schedules the next connection attempt after a backoff. The attempt is made only if the link is still needed at
    /// that time.
    func reconnectLater(_ link: NodeLink) {
        guard !isShutDown else {
            link.state = .closed
            return
        }
        let timer = eventLoop.assumeIsolated().scheduleTask(in: link.backOff.next()) {
            guard case .pausing = link.state else { return }
            link.state = .idle
            if self.isWanted(link) { self.connect(link) }
        }
        link.state = .pausing(timer)
    }

    private func isWanted(_ link: NodeLink) -> Bool {
        if !link.waiting.isEmpty { return true }
        let address = link.key.address
        if link.key.lane == 0, endpoints.contains(address) { return true }
        // The link is not needed if its node is already connected at another address, such as an endpoint.
        guard self.link(address, lane: link.key.lane) === link else { return false }
        return clusters.contains { cluster in
            cluster.leader?.address == address || cluster.local?.address == address
                || (cluster.isLocating && candidates(for: cluster).contains(address))
                || (cluster.session.mustAttachAtHome && homeMember(of: cluster)?.address == address)
        }
    }
}

extension ClientBootstrap {
    /// Closes a connection if sent data is not acknowledged for this long. A firewall or NAT may have dropped the
    /// connection silently, and by default Linux takes a quarter of an hour to give up.
    fileprivate func givingUp(afterSilence silence: Duration) -> ClientBootstrap {
        #if os(Linux)
            let milliseconds = Int(silence.timeAmount.nanoseconds / 1_000_000)
            return channelOption(
                .tcpOption(NIOBSDSocket.Option(rawValue: TCP_USER_TIMEOUT)), value: max(1, min(milliseconds, 1 << 30)))
        #else
            return self
        #endif
    }
}

extension NodeConnection: Equatable {
    static func == (left: NodeConnection, right: NodeConnection) -> Bool { left === right }
    static func ~= (pattern: NodeConnection, value: NodeConnection) -> Bool { pattern === value }
}
