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
    package func receiveHandshake(
        _ header: FrameHeader, _ body: ByteBuffer, on link: Link, dialled: Peer?
    ) throws(WireError) {
        var reader = WireReader(body)
        if dialled != nil || link.greeting != nil, header.type == FrameType.error.rawValue {
            let error = try FlotillaError(from: &reader)
            return engine.refuseConnection(
                link, FlotillaError(.refused, "refused by the other side: \(error)"), sendsError: false)
        }
        guard !isForgotten else { return engine.refuseConnection(link, refusalWhenForgotten, sendsError: true) }
        if let greeting = link.greeting {
            return try receiveIntroduction(header, body, greeting, on: link, dialled: dialled)
        }
        guard header.type == (dialled == nil ? FrameType.hello : FrameType.welcome).rawValue else {
            throw WireError(.malformed, "frame of type \(header.type) before hello")
        }
        let hello: Hello
        do { hello = try Hello(from: &reader) } catch {
            return engine.refuseConnection(link, FlotillaError(.refused, error.description), sendsError: true)
        }
        if let refusal = engine.refusalOfSpeaker(of: link, saying: hello.role) {
            return engine.refuseConnection(link, refusal, sendsError: true)
        }
        engine.accept(hello, on: link)
        switch hello.role {
        case .client where dialled == nil:
            if let limit = shutOutUntil, now < limit {
                return engine.refuseConnection(link, refusal(ofCandidate: identity), sendsError: true)
            }
            engine.admitClient(on: link, correlation: header.correlation)
        case .peer(let node, .log, let start):
            let tooOld = hello.lacksNodeFeatures ? FlotillaError(.refused, Hello.refusal(ofOldNode: node.name)) : nil
            if let refusal = tooOld ?? refusal(of: node, start) {
                return engine.refuseConnection(link, refusal, sendsError: true)
            }
            if dialled == nil {
                engine.sendHello(
                    .welcome, as: .peer(identity, .log, engine.start), correlation: header.correlation, on: link)
            }
            introduce(on: link, to: node, start, dialled: dialled)
        case .peer(_, .bulk, _), .client, .server:
            engine.refuseConnection(
                link, FlotillaError(.unsupported, "connection role not supported"), sendsError: true)
        }
    }

    // MARK: Accepting a node

    /// Returns the reason why a node must not connect as a peer, or `nil` if the node may connect.
    func refusal(of node: Hello.Node, _ start: Hello.Start) -> FlotillaError? {
        if let refusal = engine.refusal(ofPeer: node, start) { return refusal }
        guard peersByID[node.id] == nil, roster[node.id] == nil, roster.nodes.count >= Limits.rosterNodes else {
            return nil
        }
        return FlotillaError(.refused, "a fleet can have had \(Limits.rosterNodes) data directories at most")
    }

    func finishHandshake(
        with node: Hello.Node, _ start: Hello.Start, willingness: Willingness, on link: Link, dialled: Peer?
    ) {
        updateRoster(with: Roster.Node(node))
        let peer = engine.findOrAddPeer(node.id, named: node.name, at: node.address)
        if node.incarnation > peer.incarnation { (peer.fleet.machines, peer.fleet.emptyNodes) = ([:], []) }
        peer.fleet.refusalOfStranger = nil
        engine.admitPeer(node, start, willingness: willingness, on: link, dialled: dialled)
    }
}
