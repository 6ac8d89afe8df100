import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Implements the handshake, in which both sides of a new connection identify themselves and negotiate features.
///
/// 1. The side that connects sends a hello, and the other side responds with a welcome. Each frame lists the features
///    of its sender. A client's features are stored in `Link.features`, and a node that lacks a feature is refused.
/// 2. Nodes exchange their rosters (the table of the fleet's nodes). See `Kernel+RosterHandshake.swift`.
/// 3. Between nodes, `finishHandshake` puts the connection into use.
extension Kernel {
    // MARK: Hello

    /// Handles a frame on a connection whose handshake is not complete: the hello on an incoming connection, the
    /// welcome on an outgoing connection, or the roster that follows either.
    func receiveHello(
        _ header: FrameHeader, _ body: ByteBuffer, on link: Link, dialled: Peer?
    ) throws(WireError) {
        var reader = WireReader(body)
        if dialled != nil || link.greeting != nil, header.type == FrameType.error.rawValue {
            let error = try FlotillaError(from: &reader)
            return refuseConnection(
                link, FlotillaError(.refused, "refused by the other side: \(error)"), sendsError: false)
        }
        guard !isForgotten else { return refuseConnection(link, refusalWhenForgotten, sendsError: true) }
        if let greeting = link.greeting {
            return try receiveIntroduction(header, body, greeting, on: link, dialled: dialled)
        }
        guard header.type == (dialled == nil ? FrameType.hello : FrameType.welcome).rawValue else {
            throw WireError(.malformed, "frame of type \(header.type) before hello")
        }
        let hello: Hello
        do { hello = try Hello(from: &reader) } catch {
            return refuseConnection(link, FlotillaError(.refused, error.description), sendsError: true)
        }
        if let refusal = refusalOfSpeaker(of: link, saying: hello.role) {
            return refuseConnection(link, refusal, sendsError: true)
        }
        link.features = RemoteCapabilities(announced: hello.features)
        switch hello.role {
        case .client where dialled == nil:
            if let limit = shutOutUntil, now < limit {
                return refuseConnection(link, refusal(ofCandidate: identity), sendsError: true)
            }
            link.role = clientRole(of: link)
            sendHello(.welcome, as: .server(identity), correlation: header.correlation, on: link)
        case .peer(let node, .log, let start):
            let tooOld = hello.lacksNodeFeatures ? FlotillaError(.refused, Hello.refusal(ofOldNode: node.name)) : nil
            if let refusal = tooOld ?? refusal(of: node, start) {
                return refuseConnection(link, refusal, sendsError: true)
            }
            if dialled == nil {
                sendHello(.welcome, as: .peer(identity, .log, self.start), correlation: header.correlation, on: link)
            }
            introduce(on: link, to: node, start, dialled: dialled)
        case .peer(_, .bulk, _), .client, .server:
            refuseConnection(link, FlotillaError(.unsupported, "connection role not supported"), sendsError: true)
        }
    }

    /// Announces the identity and the features of this node in a frame of type `hello` or `welcome`.
    func sendHello(_ type: FrameType, as role: Hello.Role, correlation: UInt64, on link: Link) {
        let hello = Hello(role: role, features: Hello.nodeFeatures)
        link.write { $0.writeFrame(type, correlation: correlation) { hello.encode(into: &$0) } }
        markDirty(link)
    }

    /// Closes connections that have sent no hello within `KernelConfiguration.helloPatience`.
    func checkHellos() {
        for link in links.all where link.isUnidentified && link.opened + configuration.helloPatience <= now {
            refuseConnection(link, FlotillaError(.refused, "no hello in time"), sendsError: true)
        }
    }

    // MARK: Accepting a node

    /// Returns the error with which to reject a node that has sent a hello, or `nil` if the node may connect.
    func refusal(of node: Hello.Node, _ start: Hello.Start) -> FlotillaError? {
        if node.id == identity.id { return FlotillaError(.refused, "this is node \(identity.name) itself") }
        if node.name == identity.name {
            return FlotillaError(.refused, "another node is named \(identity.name) too: \(node.id) at \(node.address)")
        }
        guard let known = peersByID[node.id] else {
            guard roster[node.id] == nil, roster.nodes.count >= Limits.rosterNodes else { return nil }
            return FlotillaError(.refused, "a fleet can have had \(Limits.rosterNodes) data directories at most")
        }
        guard node.name == known.name else {
            return FlotillaError(
                .refused, "node \(node.name) has the ID \(node.id), which belongs to node \(known.name)")
        }
        if node.incarnation < known.incarnation {
            return FlotillaError(
                .refused,
                "node \(node.name) was started \(known.incarnation) times before and now says \(node.incarnation): "
                    + "its data directory is an old copy")
        }
        guard let sign = known.signOfOldCopy(node.incarnation, start) else { return nil }
        // The rejected node keeps reconnecting, so log the event only once for each run of its process, which
        // `start.number` identifies. Never add the number of an accepted run to `refusedStarts`, because an impostor
        // could then lock out the real node by claiming that number.
        if start.number == known.start?.number || known.refusedStarts.insert(start.number).inserted {
            output.events.append(.peerHasForgotten(node.name, sign: sign))
        }
        return FlotillaError(
            .refused,
            """
            node \(node.name) has lost data that it had acknowledged, since its data directory is an old copy: \(sign)
            """)
    }

    /// Completes the handshake after both nodes have accepted each other. Puts the connection into use. If another
    /// connection to the node is in use, the new connection is closed or kept as a standby.
    ///
    /// - Parameter willingness: the node's willingness to host leaders, as sent with its roster.
    func finishHandshake(
        with node: Hello.Node, _ start: Hello.Start, willingness: Willingness, on link: Link, dialled: Peer?
    ) {
        updateRoster(with: Roster.Node(node))
        let peer = findOrAddPeer(node.id, named: node.name, at: node.address)
        // If a different node responded at the address, record the attempt as failed, so that the intended node is not
        // redialled immediately.
        if let dialled { dialEnded(dialled, failed: dialled !== peer) }
        peer.restarts.connected(as: node.incarnation, at: now)
        let isNew = node.incarnation > peer.incarnation
        if isNew {
            // The peer has restarted, so drop the old process's connection even if it is still open. Update the address
            // only here, because it can change only with a restart.
            if let old = peer.link { drop(old, of: peer, reason: "it was started again") }
            peer.incarnation = node.incarnation
            peer.address = node.address
            peer.machines.removeAll()
            peer.program = nil
            peer.emptyNodes.removeAll()
            peer.wasReached = false
        }
        if dialled === peer { (peer.wasReached, peer.isToBeReached) = (true, false) }
        if isNew || peer.start == nil {
            output.records.append(
                .peer(
                    KnownPeer(
                        nodeID: node.id, name: node.name, address: node.address, incarnation: node.incarnation,
                        start: start.number)))
        }
        peer.willingness = willingness
        peer.refusalOfStranger = nil
        peer.start = start
        peer.lastBatch = max(peer.lastBatch, start.lastBatch)
        link.role = .peer(peer)
        // Drop an unresponsive connection, so that it does not block the new connection.
        if let silent = peer.link, !peer.isUp { drop(silent, of: peer, reason: "it has connected again") }
        if peer.link == nil {
            establish(link, of: peer)
        } else if identity.id < node.id || !peer.standby.isEmpty {
            // Both nodes have connected to each other. Only the node with the lower ID closes the duplicate, because
            // otherwise each node might close the connection that the other uses.
            close(link)
        } else {
            peer.standby.append(link)
        }
    }
}
