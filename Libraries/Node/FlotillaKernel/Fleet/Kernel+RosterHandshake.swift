import FlotillaConsensus
import FlotillaFleet
import FlotillaWire
import NIOCore

/// The second half of the handshake between nodes. After hello each sends its roster, and takes no other frame before it has
/// compared the other's. That keeps the nodes of another fleet out, and tells a forgotten node that it is.
extension Kernel {
    /// Sends this node's roster to one whose hello has come. A forgotten node learns from it that it is, and gets nothing
    /// else. Its own roster is never read: it may have forgotten this node in turn.
    func introduce(on link: Link, to node: Hello.Node, _ start: Hello.Start, dialled: Peer?) {
        let reason: PeerMessage.Introduction.Reason =
            switch dialled {
            case nil: .accepted
            case let peer? where peer.name != node.name: .dialledAnother
            case let peer?: meetNodeWaiters.contains { $0.peer.name == peer.name } ? .meeting : .dialled
            }
        let introduction = PeerMessage.Introduction(
            reason: reason, hasPeers: !configuredPeers.isEmpty,
            up: [identity.id] + peers.filter(\.isUp).compactMap(\.id))
        write(
            .roster(PeerMessage.RosterUpdate(roster: roster, willingness: willingness, introduction: introduction)),
            to: link)
        link.greeting = Link.Greeting(node: node, start: start, introduction: introduction, founding: founding)
        if let refusal = refusal(ofForgotten: node) { refuseConnection(link, refusal, sendsError: false) }
    }

    /// Receives the frame after hello, and uses the connection if both nodes may be of one fleet.
    func receiveIntroduction(
        _ header: FrameHeader, _ body: ByteBuffer, _ greeting: Link.Greeting, on link: Link, dialled: Peer?
    ) throws(WireError) {
        guard header.type == FrameType.roster.rawValue,
            case .roster(let update)? = try PeerMessage.decode(.roster, body: body),
            let introduction = update.introduction, update.roster[greeting.node.id] != nil
        else { throw WireError(.malformed, "frame of type \(header.type) instead of the roster") }
        let node = greeting.node
        let admission = link.features.admission(
            own: NodeAdmission.Side(node: identity, roster: roster, introduction: greeting.introduction),
            other: NodeAdmission.Side(node: node, roster: update.roster, introduction: introduction))
        let decision = admission.decision
        if case .refusedClaim = decision { rosterBook.founding.noteRefusedClaim(by: node, at: now) }
        switch decision {
        case .connect: break
        // A forgotten node must learn so from the roster.
        case .shutOut where update.roster[identity.id]?.mark == .forgotten: break
        case .shutOut(let candidate):
            if candidate.id == identity.id, !peers.contains(where: \.isUp) { shutOut() }
            return refuseConnection(link, refusal(ofCandidate: candidate), sendsError: false)
        case .differentFleets(let obstacle), .refusedClaim(let obstacle):
            dialled?.refusalOfStranger = obstacle
            let reason =
                "nodes \(identity.name) at \(identity.address) and \(node.name) at \(node.address) belong to different "
                + "fleets, and \(obstacle). Correct the address, or join the fleets with: flotilla node meet"
            return refuseConnection(link, FlotillaError(.refused, reason), sendsError: false)
        }
        // Much may have happened since the hello.
        let hello = Hello.Role.peer(node, .log, greeting.start)
        if let refusal = refusalOfSpeaker(of: link, saying: hello) ?? refusal(ofForgotten: node)
            ?? refusal(of: node, greeting.start)
        {
            return refuseConnection(link, refusal, sendsError: true)
        }
        // The other node may be adopting another fleet at this moment. It introduces itself again once it has this one.
        if greeting.founding.offersFleet(to: update.roster), link.features.adoptsFleetID { return }
        if founding.joinsFleet(of: update.roster), dialled == nil, !ownRow.isUsed {
            output.healing.append(.fleetClaimed(by: node))
        }
        merge(update.roster)
        guard !isForgotten, mark(of: node.id) != .forgotten else {
            return refuseConnection(link, refusal(ofForgotten: node) ?? refusalWhenForgotten, sendsError: false)
        }
        if greeting.founding.joinsFleet(of: update.roster) {
            introduce(on: link, to: node, greeting.start, dialled: dialled)
        }
        finishHandshake(with: node, greeting.start, willingness: update.willingness, on: link, dialled: dialled)
    }

    /// Why a node may not connect, if the fleet has forgotten it.
    func refusal(ofForgotten node: Hello.Node) -> FlotillaError? {
        guard mark(of: node.id) == .forgotten else { return nil }
        return FlotillaError(
            .refused,
            """
            the node of this data directory was removed from the fleet (flotilla node forget): start \(node.name) with \
            an empty data directory
            """)
    }

    /// Whether the node has just started, and is still trying to reach others. One of them may know that it is forgotten,
    /// or that its members were left behind. So its servers don't campaign yet.
    var isStarting: Bool {
        now < startedAt + .seconds(1) && peers.contains { !$0.wasTried && needsDial($0) }
    }

    /// Whether clients are told of a peer. Settings may name a node of another fleet, or one that was forgotten.
    func isInFleet(_ peer: Peer) -> Bool {
        peer.id != nil || !peer.isStranger && !wasMet(peer.name)
    }

    /// Whether the node knows no other node, and has never had a server.
    var isBlank: Bool { peers.isEmpty && !ownRow.isUsed }

    /// The nodes of the settings that no node of the fleet has ever met.
    var unmetPeers: [NodeName] { configuredPeers.filter { !wasMet($0) } }

    /// Whether some node of the fleet has met a node of this name.
    func wasMet(_ name: NodeName) -> Bool { roster.nodes.contains { $0.name == name && !$0.id.isStandIn } }
}
