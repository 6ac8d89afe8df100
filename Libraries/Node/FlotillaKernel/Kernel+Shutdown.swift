import FlotillaWire

/// The clean stop of a node. The owner calls `stop`, `refuseReads` and `endTurn`, then `sayGoodbye`, and carries out
/// `output` a last time.
extension Kernel {
    /// Prepares for the end: from now on the node dials nobody and takes no commands. It writes down how far its
    /// servers have applied their logs.
    public func stop() {
        isStopping = true
        // Also of those whose turn has not ended yet.
        for server in servers {
            recordApplied(of: server)
            if !server.delayed.isEmpty { markDirty(server) }
        }
    }

    /// Tells the other nodes that this one stops, so that they elect other leaders at once. Nothing may be sent to them
    /// afterwards.
    public func sayGoodbye() {
        for peer in peers { send(.goodbye, to: peer) }
    }

    /// Breaks the cycles of references between servers, peers and connections, which would keep all of them in memory.
    /// The kernel can't be used afterwards.
    package func tearDown() {
        for server in hostedServers {
            server.members.removeAll()
            server.sharingPeers.removeAll()
            server.unknownSenders.removeAll()
        }
        for peer in peers {
            peer.link = nil
            peer.standby.removeAll()
            peer.sharedServers.removeAll()
            peer.excludedServers.removeAll()
        }
        for link in links.all { link.lastServer = nil }
        waitingWork = WaitingWork()
        inquiries = NameInquiries()
        registrar = Registrar(incarnation: identity.incarnation, now: now)
    }
}
