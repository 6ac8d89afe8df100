import FlotillaConsensus
import FlotillaFleet
import FlotillaWire
import NIOCore

/// Implements the second half of the handshake between nodes. After the hello, each node sends its roster (its table of
/// the fleet's nodes), and accepts no other frame until it has checked the other node's roster. This check rejects
/// nodes of other fleets, and informs a node that it was removed with `node forget`.
extension Kernel {
    /// Sends this node's roster to a node whose hello has arrived.
    ///
    /// A node that was removed with `node forget` learns of its removal from the roster, and is then disconnected. Its
    /// own roster is never read, because it may in turn mark this node as forgotten.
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
        engine.write(
            .roster(PeerMessage.RosterUpdate(roster: roster, willingness: willingness, introduction: introduction)),
            to: link)
        link.greeting = Greeting(node: node, start: start, introduction: introduction, founding: founding)
        if let refusal = refusal(ofForgotten: node) { engine.refuseConnection(link, refusal, sendsError: false) }
    }

    /// Handles the roster that follows a node's hello, and completes the handshake if both nodes may belong to the same
    /// fleet.
    func receiveIntroduction(
        _ header: FrameHeader, _ body: ByteBuffer, _ greeting: Greeting, on link: Link, dialled: Peer?
    ) throws(WireError) {
        guard header.type == FrameType.roster.rawValue,
            case .roster(let update)? = try PeerMessage.decode(.roster, body: body),
            let introduction = update.introduction, update.roster[greeting.node.id] != nil
        else { throw WireError(.malformed, "frame of type \(header.type) instead of the roster") }
        let node = greeting.node
        let admission = NodeAdmission(
            own: NodeAdmission.Side(node: identity, roster: roster, introduction: greeting.introduction),
            other: NodeAdmission.Side(node: node, roster: update.roster, introduction: introduction))
        switch admission.decision {
        case .connect: break
        // If the other roster marks this node as forgotten, continue, so that merging the roster informs this node of
        // its removal.
        case .shutOut where update.roster[identity.id]?.mark == .forgotten: break
        case .shutOut(let candidate):
            if candidate.id == identity.id, !peers.contains(where: \.isUp) { shutOut() }
            return engine.refuseConnection(link, refusal(ofCandidate: candidate), sendsError: false)
        case .differentFleets(let obstacle):
            dialled?.fleet.refusalOfStranger = obstacle
            let reason =
                "nodes \(identity.name) at \(identity.address) and \(node.name) at \(node.address) belong to different "
                + "fleets, and \(obstacle). Correct the address, or join the fleets with: flotilla node meet"
            return engine.refuseConnection(link, FlotillaError(.refused, reason), sendsError: false)
        }
        // Repeat the checks of the hello, because the access rules, the roster or the peer's state may have changed
        // since the hello arrived.
        let hello = Hello.Role.peer(node, .log, greeting.start)
        if let refusal = engine.refusalOfSpeaker(of: link, saying: hello) ?? refusal(ofForgotten: node)
            ?? refusal(of: node, greeting.start)
        {
            return engine.refuseConnection(link, refusal, sendsError: true)
        }
        // Wait until the other node has adopted this fleet's ID and sent its roster again, because it may be joining a
        // different fleet at the same time.
        if greeting.founding.offersFleet(to: update.roster) { return }
        if founding.joinsFleet(of: update.roster), dialled == nil, !ownRow.isUsed {
            log(.fleetClaimed(by: node))
        }
        merge(update.roster)
        guard !isForgotten, mark(of: node.id) != .forgotten else {
            return engine.refuseConnection(link, refusal(ofForgotten: node) ?? refusalWhenForgotten, sendsError: false)
        }
        if greeting.founding.joinsFleet(of: update.roster) {
            introduce(on: link, to: node, greeting.start, dialled: dialled)
        }
        finishHandshake(with: node, greeting.start, willingness: update.willingness, on: link, dialled: dialled)
    }

    /// Returns the error with which to reject a node that was removed with `node forget`, or `nil` for any other node.
    func refusal(ofForgotten node: Hello.Node) -> FlotillaError? {
        guard mark(of: node.id) == .forgotten else { return nil }
        return FlotillaError(
            .refused,
            """
            the node of this data directory was removed from the fleet (flotilla node forget): start \(node.name) with \
            an empty data directory
            """)
    }

    /// Whether the node started less than a second ago and has not yet tried to reach all peers. Its members do not
    /// campaign during this time, because a peer may know that this node was forgotten, or that a shrink has excluded
    /// its members.
    var isStarting: Bool {
        now < startedAt + .seconds(1) && peers.contains { !$0.wasTried && engine.needsDial($0) }
    }

    /// Returns whether `peer` should be listed to clients as a node of the fleet. The `peers` setting may also name a
    /// node of another fleet, or a node that was forgotten.
    func isInFleet(_ peer: Peer) -> Bool {
        peer.id != nil || !peer.fleet.isStranger && !wasMet(peer.name)
    }

    /// Whether this node knows no other node, and has never hosted a member.
    var isBlank: Bool { peers.isEmpty && !ownRow.isUsed }

    /// The nodes in the `peers` setting that have never connected to any node of the fleet.
    var unmetPeers: [NodeName] { configuredPeers.filter { !wasMet($0) } }

    /// Returns whether a node with this name has ever connected to some node of the fleet, according to the roster.
    func wasMet(_ name: NodeName) -> Bool { roster.nodes.contains { $0.name == name && !$0.id.isPlaceholder } }
}

/// The handshake state while this node waits for a peer's roster: the peer's hello, and the introduction that this
/// node sent with its own roster.
struct Greeting {
    var node: Hello.Node
    var start: Hello.Start
    var introduction: PeerMessage.Introduction
    /// This node's `FoundingState` at the time when it sent its roster.
    var founding: FoundingState
}

extension Link {
    private final class Handshake { var greeting: Greeting? }

    private var handshake: Handshake { attachment.value { Handshake() } }

    var greeting: Greeting? {
        get { handshake.greeting }
        set { handshake.greeting = newValue }
    }
}
