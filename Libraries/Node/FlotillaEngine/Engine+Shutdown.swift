import FlotillaWire

/// Shuts a node down cleanly. The engine's owner calls `stop`, `refuseReads`, `endTurn` and `sayGoodbye` in that order,
/// and then processes `output` one last time.
extension Engine {
    /// Begins the shutdown. The node stops dialling other nodes, rejects new commands, and records the applied index of
    /// each member in the write-ahead log.
    package func stop() {
        isStopping = true
        // Release 0.6 would not hide these members after a rollback.
        // Visit all members, because `unrecordedServers` does not yet include the members that applied entries in this
        // turn.
        for server in servers {
            recordApplied(of: server)
            if !server.delayed.isEmpty { markDirty(server) }
        }
    }

    /// Tells the other nodes that this node is stopping, so that they elect new leaders immediately. No further
    /// messages may be sent to those nodes after this call.
    package func sayGoodbye() {
        for peer in peers { send(.goodbye, to: peer) }
    }

    /// Breaks the reference cycles between members, peers and connections, so that they can be deallocated. The engine
    /// must not be used after this call.
    package func tearDown() {
        for server in servers {
            server.members.removeAll()
            server.sharingPeers.removeAll()
            server.unknownSenders.removeAll()
        }
        for peer in peers {
            peer.link = nil
            peer.standby.removeAll()
            peer.sharedServers.removeAll()
            peer.unlistedServers.removeAll()
        }
        for link in links.all { link.lastServer = nil }
        waitingWork = WaitingWork()
    }
}
