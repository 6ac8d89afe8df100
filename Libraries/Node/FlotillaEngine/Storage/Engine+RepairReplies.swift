import FlotillaConsensus
import FlotillaLog
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Sends entries to other members that repair their segments.
extension Engine {
    /// The maximum size of the entries in one reply, in bytes, unless a single entry is larger.
    private static let replyBytes = 256 << 10

    func receive(_ request: EntriesRequest, from peer: Peer) {
        guard peer.isUp, let node = peer.id else { return }
        guard let server = servers[request.address]
        else { return send(.unknownServer(request.address.target, request.address.cluster), to: peer) }
        guard peer.repairReplies.begin(request, peer.pings, at: now) else { return }
        let indexes = request.indexes.prefix { $0 <= server.core.commitIndex }
        let inMemory = indexes.prefix { server.table.contains($0) }.compactMap { server.table.entry(at: $0) }
        guard inMemory.isEmpty else { return sendEntries(inMemory, answering: request, to: node) }
        let wanted = indexes.map { (index: $0, segment: server.log.segments.lookUp($0)) }
        start(.lookUp(wanted, maxBytes: Self.replyBytes, atLeast: 1), of: server.uid, .sendEntries(request, node))
    }

    /// Queues the reply to a repair request. The reply contains as many entries as fit, and stops before the first
    /// entry that this member lacks.
    func sendEntries(_ entries: [ByteBuffer?], answering request: EntriesRequest, to node: NodeID) {
        guard let peer = peersByID[node], let first = request.indexes.first else { return }
        var bytes = ByteBuffer()
        for case let entry? in entries.prefix(while: { $0 != nil }) {
            guard bytes.readableBytes == 0 || bytes.readableBytes + entry.readableBytes <= Self.replyBytes else {
                break
            }
            bytes.writeImmutableBuffer(entry)
        }
        peer.window.wait(.entriesReply(EntriesReply(address: request.address.reversed, first: first, entries: bytes)))
    }

    /// Sends a queued repair reply. Called when the peer's send window has selected the reply.
    func send(_ reply: EntriesReply, to peer: Peer) {
        peer.repairReplies.sent(reply, peer.pings)
        if peer.isUp { send(.entriesReply(reply), to: peer) }
    }
}
