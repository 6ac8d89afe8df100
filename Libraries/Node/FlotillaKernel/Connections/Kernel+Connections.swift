import FlotillaAccess
import FlotillaWire

/// The calls by which the owner of the kernel reports that a connection has opened, failed or closed.
extension Kernel {
    /// To be called when another process has connected to this node.
    ///
    /// - Parameters:
    ///   - speaker: who that is, as far as the connection shows.
    ///   - address: the other end of the connection, for the log of the process.
    public func accepted(as speaker: Speaker = .anybody, from address: NodeAddress? = nil) -> Link {
        links.add(.unidentified(dialled: nil), Caller(speaker: speaker, address: address), now: now)
    }

    /// To be called when a connection that `output.dials` asked for is open.
    ///
    /// - Parameter speaker: who has answered, as far as the connection shows.
    public func connected(_ dial: Dial, as speaker: Speaker = .anybody) -> Link {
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

    /// To be called when a connection that `output.dials` asked for could not be made.
    public func connectFailed(_ dial: Dial) {
        if let peer = peers.first(where: { $0.dial == dial.number }) { dialEnded(peer, failed: true) }
    }

    /// To be called when a connection is closed, by whichever side.
    public func closed(_ id: LinkID, reason: String) {
        guard let link = links.remove(id) else { return }
        switch link.role {
        case .unidentified(let dialled?): dialEnded(dialled, failed: true)
        case .peer(let peer): connectionClosed(link, of: peer, reason: reason)
        case .unidentified(nil), .client, .limitedClient, .refused: break
        }
    }
}
