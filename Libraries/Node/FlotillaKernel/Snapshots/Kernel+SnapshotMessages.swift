import FlotillaConsensus
import FlotillaFleet
import FlotillaLog
import FlotillaStorage
import FlotillaWire

/// Passes the messages of outgoing snapshot transfers between the connections and `LogStore`.
extension Kernel {
    func receive(_ request: SnapshotRequest, from peer: Peer) {
        guard peer.isUp, let node = peer.id else { return }
        guard let server = servers[request.address] else {
            return send(.unknownServer(request.address.target, request.address.cluster), to: peer)
        }
        switch logs.receive(request, for: server, over: peer.chunkConnection) {
        case .accepted: trackTimeouts(of: server)
        case .unavailable(let reply): send(.snapshotPart(reply), to: peer)
        case .memberLacksSpace:
            if server.healingState?.starved.isFreeingSpace(on: node, at: now) == true { return }
            let reason = Eligibility.Obstacle.lacks(.disk).reason(on: peer.name)
            copyWasRefused(to: request.address.sender, of: server, reason: reason, hasBegun: true)
        }
    }

    /// Sends a queued snapshot chunk. Called when the peer's send window has selected the chunk.
    func send(_ part: SnapshotPart, to peer: Peer) {
        guard let server = servers[part.address.sender],
            logs.confirmSending(part, from: server, over: peer.chunkConnection), peer.isUp
        else { return }
        send(.snapshotPart(part), to: peer)
    }
}

extension Peer {
    fileprivate var chunkConnection: ChunkConnection {
        ChunkConnection(
            node: id ?? .none, pings: pings,
            isUp: isUp)
    }
}
