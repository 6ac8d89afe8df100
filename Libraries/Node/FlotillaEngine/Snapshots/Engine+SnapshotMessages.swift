import FlotillaConsensus
import FlotillaLog
import FlotillaStorage
import FlotillaWire

/// Passes the messages of outgoing snapshot transfers between the connections and `LogStore`.
extension Engine {
    func receive(_ request: SnapshotRequest, from peer: Peer) {
        guard peer.isUp, peer.id != nil else { return }
        guard let server = servers[request.address] else {
            return send(.unknownServer(request.address.target, request.address.cluster), to: peer)
        }
        switch logs.receive(request, for: server, over: peer.chunkConnection) {
        case .accepted: trackTimeouts(of: server)
        case .unavailable(let reply): send(.snapshotPart(reply), to: peer)
        case .memberLacksSpace:
            delegate.memberLacksSpace(request.address.sender, of: server, on: peer)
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
