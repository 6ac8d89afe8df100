import FlotillaAccess
import FlotillaConsensus
import FlotillaLog
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Splits received bytes into frames, dispatches each frame to its handler, and writes frames to other nodes.
extension Engine {
    /// Consumes and handles all complete frames in `buffer`, and leaves any incomplete frame there.
    ///
    /// - Throws: `WireError` if the bytes violate the protocol. The caller must then send the link's pending output and
    ///   close the connection.
    package func receive(_ buffer: inout ByteBuffer, on id: LinkID) throws(WireError) {
        guard let link = links[id] else { return buffer.clear() }
        expectServers(ofFrames: buffer)
        while true {
            let limit = link.isUnidentified && !link.hasHello ? Limits.frameBytesBeforeHello : Limits.frameBytes
            let header = try buffer.withUnsafeReadableBytes { (bytes) throws(WireError) in
                try FrameHeader.load(from: bytes, limit: limit)
            }
            guard let header else { return }
            guard buffer.readableBytes >= header.frameLength else {
                // Treat a partial frame as a sign that the peer is alive, because a long frame may take seconds to
                // arrive.
                if let peer = link.peer {
                    noteSignOfLife(of: peer, FrameType(rawValue: header.type), on: link, isWhole: false)
                }
                return
            }
            guard let body = buffer.getSlice(at: buffer.readerIndex + FrameHeader.byteCount, length: header.bodyLength)
            else { return }
            buffer.moveReaderIndex(forwardBy: header.frameLength)
            counters.framesReceived += 1
            prefetcher.advance()
            do { try receive(header, body, on: link) } catch {
                counters.brokenFrames += 1
                throw error
            }
        }
    }

    /// Returns how many bytes to reserve for the frame at the start of `buffer`, or `nil` if its length field has not
    /// arrived. A client can claim any length, so the result is at most four times the bytes received so far.
    package static func expectedLength(of buffer: ByteBuffer) -> Int? {
        guard let length: UInt32 = buffer.getInteger(at: buffer.readerIndex, endianness: .little) else { return nil }
        return min(min(Int(length), Limits.frameBytes) + 4, 4 * buffer.readableBytes)
    }

    @inline(__always)
    private func receive(_ header: FrameHeader, _ body: ByteBuffer, on link: Link) throws(WireError) {
        switch link.role {
        case .unidentified(let dialled): try delegate.receiveHandshake(header, body, on: link, dialled: dialled)
        case .peer(let peer): try receive(header, body, from: peer, on: link)
        case .client: try receiveFromClient(header, body, on: link)
        case .limitedClient: try receiveFromLimitedClient(header, body, on: link)
        case .refused: break
        }
    }

    func receiveFromClient(_ header: FrameHeader, _ body: ByteBuffer, on link: Link) throws(WireError) {
        switch header.type {
        case FrameType.commands.rawValue: try receiveCommands(body, on: link)
        case FrameType.queries.rawValue: try receiveQueries(body, on: link)
        default: try delegate.receiveRequest(header, body, on: link)
        }
    }

    /// Responds to a client's frame whose type this node does not serve.
    package func refuseUnknownFrame(_ header: FrameHeader, on link: Link, because reason: String) {
        counters.unknownFrames += 1
        respond(.error(FlotillaError(.unsupported, reason)), to: link, correlation: header.correlation)
    }

    // MARK: Frames from other nodes

    private func receive(
        _ header: FrameHeader, _ body: ByteBuffer, from peer: Peer, on link: Link
    ) throws(WireError) {
        peer.counters.framesReceived += 1
        guard let type = FrameType(rawValue: header.type) else {
            guard header.type == HealingMessage.frameType, let message = try HealingMessage.decode(body),
                peer.id != nil
            else {
                counters.unknownFrames += 1
                return
            }
            noteSignOfLife(of: peer, nil, on: link, isWhole: true)
            return delegate.receive(.healing(message), from: peer, on: link)
        }
        noteSignOfLife(of: peer, type, on: link, isWhole: true)
        if type.isConsensus {
            // Drop Raft messages from a peer that is considered down. Members are notified only once that a node is
            // down, so a member that accepted a later message from a leader on that node would follow that leader
            // forever. The dropped messages are resent when the peer is up again.
            guard peer.isUp else { return }
            return try receiveConsensus(type, body: body, from: peer)
        }
        guard let message = try PeerMessage.decode(type, body: body) else {
            counters.unknownFrames += 1
            return
        }
        receive(message, correlation: header.correlation, from: peer, on: link)
    }

    private func receive(_ message: PeerMessage, correlation: UInt64, from peer: Peer, on link: Link) {
        switch message {
        case .ping(let ping):
            peer.pings.received(ping: ping.sequence)
            write(.pong(self.ping(for: peer, sequence: ping.sequence)), to: link)
            receive(ping, from: peer)
        case .pong(let ping):
            peer.pings.received(pong: ping.sequence)
            receive(ping, from: peer)
        case .leaderships(let page): receive(page, from: peer)
        case .serverStopped(let servers):
            let stopped = Set(servers)
            for server in peer.allSharedServers {
                for member in server.members where stopped.contains(member.uid) { step(server, .peerDown(member.uid)) }
            }
        case .goodbye: receiveGoodbye(from: peer)
        case .unknownServer(let uid, let cluster): memberIsMissing(uid, of: cluster, on: peer)
        case .addresses(let places): receiveAddresses(places)
        case .forwardedCommand(let server, let cluster, let command):
            if peer.isUp { appendForwarded(command, to: server, of: cluster) }
        case .snapshotRequest(let request): receive(request, from: peer)
        case .snapshotPart(let part): if let server = servers[part.address] { logs.receive(part, for: server) }
        case .entriesRequest(let request): receive(request, from: peer)
        case .entriesReply(let reply): if let server = servers[reply.address] { logs.receive(reply, for: server) }
        case .memberDigest(let digest): receive(digest, from: peer)
        default: delegate.receive(.peer(message, correlation: correlation), from: peer, on: link)
        }
    }

    /// Sends a message to a node; drops it if the node is not connected.
    package func send(_ message: PeerMessage, correlation: UInt64 = 0, to peer: Peer) {
        guard let link = peer.link else { return }
        write(message, correlation: correlation, to: link)
    }

    package func write(_ message: PeerMessage, correlation: UInt64 = 0, to link: Link) {
        link.write { $0.writeFrame(message.frameType, correlation: correlation) { message.encodeBody(into: &$0) } }
        markDirty(link)
    }

    /// Sends a message to `peer`. Drops the message if the peer is not connected.
    package func send(_ message: HealingMessage, to peer: Peer) {
        guard let link = peer.link else { return }
        link.write { $0.writeFrame(number: HealingMessage.frameType) { message.encodeBody(into: &$0) } }
        markDirty(link)
    }
}
