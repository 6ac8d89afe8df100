import FlotillaAccess
import FlotillaWire

/// The calls by which the owner of the engine reports that a connection has opened, failed or closed.
extension Engine {
    /// Registers an incoming connection, and returns its link. Call this method when another process has connected to
    /// this node.
    ///
    /// - Parameters:
    ///   - speaker: the identity of the remote process, as established by its certificate.
    ///   - address: the remote address of the connection, for the node's log output.
    package func accepted(as speaker: Speaker = .anybody, from address: NodeAddress? = nil) -> Link {
        links.add(.unidentified(dialled: nil), Caller(speaker: speaker, address: address), now: now)
    }

    /// Registers an outgoing connection, and returns its link. Call this method when a connection requested in
    /// `output.dials` has opened.
    ///
    /// - Parameter speaker: the identity of the remote process, as established by its certificate.
    package func connected(_ dial: Dial, as speaker: Speaker = .anybody) -> Link {
        let caller = Caller(speaker: speaker, address: dial.address)
        guard let peer = peers.first(where: { $0.dial == dial.number }) else {
            let link = links.add(.refused, caller, now: now)
            link.closesAfterFlush = true
            markDirty(link)
            return link
        }
        let link = links.add(.unidentified(dialled: peer), caller, now: now)
        sendHello(.hello, as: .peer(identity, .log, start), correlation: 0, on: link)
        return link
    }

    /// Reports that a connection requested in `output.dials` could not be opened.
    package func connectFailed(_ dial: Dial) {
        if let peer = peers.first(where: { $0.dial == dial.number }) { dialEnded(peer, failed: true) }
    }

    /// Counts a connection that the owner has refused because of the connection limit.
    package func countRefusedConnection() { counters.refusedConnections += 1 }

    /// The number of connections to clients that inspect or repair the fleet.
    package var operatorConnections: Int { links.all.count(where: \.isFromOperator) }

    /// Reports that a connection was closed by either side.
    package func closed(_ id: LinkID, reason: String) {
        guard let link = links.remove(id) else { return }
        switch link.role {
        case .unidentified(let dialled?): dialEnded(dialled, failed: true)
        case .peer(let peer): connectionClosed(link, of: peer, reason: reason)
        case .unidentified(nil), .client, .limitedClient, .refused: break
        }
    }
}

extension Link {
    /// Whether the other end is a client that inspects or repairs the fleet.
    package var isFromOperator: Bool { isFromClient && features.isOperator }
}
