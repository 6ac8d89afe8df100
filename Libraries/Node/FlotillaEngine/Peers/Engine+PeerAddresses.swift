import FlotillaWire

/// Forwards the addresses of peers to other peers. Two nodes whose addresses change at the same time can then find each
/// other through a third node that both have reached.
extension Engine {
    /// Sends the addresses of all other connected nodes to the newly connected `peer`, and sends the peer's address to
    /// those nodes.
    package func shareAddresses(of peer: Peer) {
        guard let place = place(of: peer) else { return }
        let others = peers.filter { $0 !== peer && $0.isUp }
        guard !others.isEmpty else { return }
        send(.addresses(Array(others.compactMap(place(of:)).prefix(Limits.nodesPerPage))), to: peer)
        for other in others { send(.addresses([place]), to: other) }
    }

    private func place(of peer: Peer) -> PeerMessage.Place? {
        peer.id.map { PeerMessage.Place(node: $0, address: peer.address) }
    }

    /// Schedules connection attempts to disconnected peers at the addresses that another node has reported. A reported
    /// address is only a hint, because only the handshake proves which node is at the address.
    func receiveAddresses(_ places: [PeerMessage.Place]) {
        for place in places {
            guard let peer = peersByID[place.node], peer.link == nil, peer.address != place.address,
                peer.reportedAddress != place.address
            else { continue }
            peer.reportedAddress = place.address
            peer.nextDial = min(peer.nextDial, now)
        }
    }
}
