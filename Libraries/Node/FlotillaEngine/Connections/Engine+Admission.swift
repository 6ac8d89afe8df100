import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// The steps with which the engine's delegate turns a new connection into a client's or a peer's connection.
extension Engine {
    /// Announces the identity and the features of this node in a frame of type `hello` or `welcome`.
    package func sendHello(_ type: FrameType, as role: Hello.Role, correlation: UInt64, on link: Link) {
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

    /// Returns the error with which to reject a node that has sent a hello, or `nil` if the node may connect.
    package func refusal(ofPeer node: Hello.Node, _ start: Hello.Start) -> FlotillaError? {
        if node.id == identity.id { return FlotillaError(.refused, "this is node \(identity.name) itself") }
        if node.name == identity.name {
            return FlotillaError(.refused, "another node is named \(identity.name) too: \(node.id) at \(node.address)")
        }
        guard let known = peersByID[node.id] else { return nil }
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
    package func admitPeer(
        _ node: Hello.Node, _ start: Hello.Start, willingness: Willingness, on link: Link, dialled: Peer?
    ) {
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
            peer.program = nil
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

    /// Records the hello of the remote process. The connection is still unidentified afterwards.
    package func accept(_ hello: Hello, on link: Link) {
        link.features = RemoteCapabilities(announced: hello.features)
        link.hasHello = true
    }

    /// Welcomes a client, which can then send commands and queries.
    package func admitClient(on link: Link, correlation: UInt64) {
        precondition(link.isUnidentified, "a connection is admitted twice")
        link.role = clientRole(of: link)
        sendHello(.welcome, as: .server(identity), correlation: correlation, on: link)
    }
}
