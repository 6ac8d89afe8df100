import FlotillaConsensus
import FlotillaWire

/// A node with which a client wants this one to connect.
struct Meeting {
    var peer: Peer
    /// Whether this request, or one that still waits, has made the node known here.
    var isFirst: Bool
}

/// Nodes that are introduced to each other while they run, so that a fleet can grow without a list of all nodes in each
/// configuration.
extension Kernel {
    /// How many requests may wait at a time.
    private static let waitersMax = 256

    /// A client wants this node to connect with another.
    func meetNode(_ name: NodeName, at address: NodeAddress, _ ticket: RequestTicket) {
        guard name != identity.name else {
            let refusal = FlotillaError(.invalidArgument, "this is node \(name) itself")
            return respond(address == identity.address ? .done : .error(refusal), to: ticket)
        }
        // Before the node is added: one that no request waits for would be dialled for ever.
        guard meetNodeWaiters.count < Self.waitersMax else {
            return respond(
                .error(FlotillaError(.busy, "too many requests are waiting for nodes to connect")), to: ticket)
        }
        let known = peers.first { $0.name == name && $0.isUp } ?? peers.first { $0.name == name }
        let peer = known ?? findOrAddPeer(named: name, at: address)
        guard !peer.isUp else { return respond(.done, to: ticket) }
        if peer.address != address { peer.seedAddress = address }
        peer.nextDial = now
        let isFirst = known == nil || meetNodeWaiters.contains { $0.peer === peer && $0.isFirst }
        meetNodeWaiters.add(ticket, for: Meeting(peer: peer, isFirst: isFirst))
    }

    /// Answers the requests whose node is connected by now, and those whose time is over. A node that was never there
    /// is removed again.
    func checkMeetNodeWaiters() {
        guard !meetNodeWaiters.isEmpty else { return }
        // After its disk was replaced, a node has another identity and is another peer with the same name.
        respond(.done, to: meetNodeWaiters.remove { isUp($0.awaited.peer.name) })
        for (ticket, waiter) in meetNodeWaiters.removeExpired(at: now) {
            let (name, address) = (waiter.peer.name, waiter.peer.seedAddress ?? waiter.peer.address)
            let reason = waiter.peer.refusalOfStranger.map { ": the fleets differ, and \($0)" } ?? ""
            let error = FlotillaError(
                .unreachable, "node \(identity.name) could not connect to \(name) at \(address)\(reason)")
            respond(.error(error), to: ticket)
            let isWanted = meetNodeWaiters.contains { $0.peer === waiter.peer } || waiter.peer.link != nil
            if waiter.isFirst, waiter.peer.id == nil, !isWanted { peers.removeAll { $0 === waiter.peer } }
        }
    }
}
