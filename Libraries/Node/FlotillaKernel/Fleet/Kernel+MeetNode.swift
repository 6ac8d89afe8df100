import FlotillaConsensus
import FlotillaWire

/// A client's pending request that this node connect to another node.
struct Meeting {
    var peer: Peer
    /// Whether the peer was added by this request, or by another request that is still waiting. Such a peer is removed
    /// again if it never connects.
    var isFirst: Bool
}

/// Connects running nodes to each other at a client's request, so that a fleet can grow without listing all nodes in
/// every node's configuration.
extension Kernel {
    /// The maximum number of requests to connect to another node that can wait at the same time.
    private static let waitersMax = 256

    /// Handles a client's request that this node connect to the node `name` at `address`.
    func meetNode(_ name: NodeName, at address: NodeAddress, _ ticket: RequestTicket) {
        guard name != identity.name else {
            let refusal = FlotillaError(.invalidArgument, "this is node \(name) itself")
            return engine.respond(address == identity.address ? .done : .error(refusal), to: ticket)
        }
        // Check the limit before adding the peer, because a peer without a waiting request would never be removed and
        // would be dialled forever.
        guard meetNodeWaiters.count < Self.waitersMax else {
            return engine.respond(
                .error(FlotillaError(.busy, "too many requests are waiting for nodes to connect")), to: ticket)
        }
        let known = peers.first { $0.name == name && $0.isUp } ?? peers.first { $0.name == name }
        let peer = known ?? engine.findOrAddPeer(named: name, at: address)
        guard !peer.isUp else { return engine.respond(.done, to: ticket) }
        engine.dialSoon(peer, at: address)
        let isFirst = known == nil || meetNodeWaiters.contains { $0.peer === peer && $0.isFirst }
        meetNodeWaiters.add(ticket, for: Meeting(peer: peer, isFirst: isFirst))
    }

    /// Responds to the requests whose node has connected, and fails the requests whose deadline has passed. A peer that
    /// was added only for a failed request is removed again.
    func checkMeetNodeWaiters() {
        guard !meetNodeWaiters.isEmpty else { return }
        // Compare by name, because a node with a new data directory connects as a different peer with the same name.
        engine.respond(.done, to: meetNodeWaiters.remove { engine.isUp($0.awaited.peer.name) })
        for (ticket, waiter) in meetNodeWaiters.removeExpired(at: now) {
            let (name, address) = (waiter.peer.name, waiter.peer.seedAddress ?? waiter.peer.address)
            let reason = waiter.peer.fleet.refusalOfStranger.map { ": the fleets differ, and \($0)" } ?? ""
            let error = FlotillaError(
                .unreachable, "node \(identity.name) could not connect to \(name) at \(address)\(reason)")
            engine.respond(.error(error), to: ticket)
            let isWanted = meetNodeWaiters.contains { $0.peer === waiter.peer } || waiter.peer.link != nil
            if waiter.isFirst, waiter.peer.id == nil, !isWanted { engine.remove(waiter.peer) }
        }
    }
}
