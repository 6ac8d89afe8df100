import FlotillaAccess
import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Connections: opened, identified by a hello, closed; and the frames that arrive on them.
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
        let hello = Hello(role: .peer(identity, .log, start), features: Hello.nodeFeatures)
        link.write { $0.writeFrame(.hello) { hello.encode(into: &$0) } }
        markDirty(link)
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

    /// Takes all complete frames out of `buffer`, and leaves the beginning of the next one there.
    ///
    /// - Throws: `WireError` if the bytes break the protocol. The owner must then close the connection, once it has
    ///   sent what waits on the link.
    public func receive(_ buffer: inout ByteBuffer, on id: LinkID) throws(WireError) {
        guard let link = links[id] else { return buffer.clear() }
        expectServers(ofFrames: buffer)
        while true {
            let limit = link.isUnidentified && link.greeting == nil ? Limits.frameBytesBeforeHello : Limits.frameBytes
            let header = try buffer.withUnsafeReadableBytes { (bytes) throws(WireError) in
                try FrameHeader.load(from: bytes, limit: limit)
            }
            guard let header else { return }
            guard buffer.readableBytes >= header.frameLength else {
                // A long frame may take seconds to arrive.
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

    /// How many bytes to reserve for the frame at the start of `buffer`; `nil` until its length has arrived. A client
    /// can claim any length, so this is at most four times what has arrived of the frame.
    public static func expectedLength(of buffer: ByteBuffer) -> Int? {
        guard let length: UInt32 = buffer.getInteger(at: buffer.readerIndex, endianness: .little) else { return nil }
        return min(min(Int(length), Limits.frameBytes) + 4, 4 * buffer.readableBytes)
    }

    @inline(__always)
    private func receive(_ header: FrameHeader, _ body: ByteBuffer, on link: Link) throws(WireError) {
        switch link.role {
        case .unidentified(let dialled): try receiveHello(header, body, on: link, dialled: dialled)
        case .peer(let peer): try receive(header, body, from: peer, on: link)
        case .client: try receiveFromClient(header, body, on: link)
        case .limitedClient: try receiveFromLimitedClient(header, body, on: link)
        case .refused: break
        }
    }

    // MARK: Hello

    /// Receives the first frame of a connection: the hello of the process that has connected, or the answer to this
    /// node's own.
    private func receiveHello(
        _ header: FrameHeader, _ body: ByteBuffer, on link: Link, dialled: Peer?
    ) throws(WireError) {
        var reader = WireReader(body)
        if dialled != nil || link.greeting != nil, header.type == FrameType.error.rawValue {
            let error = try FlotillaError(from: &reader)
            return refuseConnection(
                link, FlotillaError(.refused, "refused by the other side: \(error)"), sendsError: false)
        }
        guard !isForgotten else { return refuseConnection(link, refusalWhenForgotten, sendsError: true) }
        if let greeting = link.greeting {
            return try receiveIntroduction(header, body, greeting, on: link, dialled: dialled)
        }
        guard header.type == (dialled == nil ? FrameType.hello : FrameType.welcome).rawValue else {
            throw WireError(.malformed, "frame of type \(header.type) before hello")
        }
        let hello: Hello
        do { hello = try Hello(from: &reader) } catch {
            return refuseConnection(link, FlotillaError(.refused, error.description), sendsError: true)
        }
        if let refusal = refusalOfSpeaker(of: link, saying: hello.role) {
            return refuseConnection(link, refusal, sendsError: true)
        }
        link.features = hello.features
        switch hello.role {
        case .client where dialled == nil:
            if let limit = shutOutUntil, now < limit {
                return refuseConnection(link, refusal(ofCandidate: identity), sendsError: true)
            }
            link.role = clientRole(of: link)
            welcome(link, .server(identity), correlation: header.correlation)
        case .peer(let node, .log, let start):
            let hasRoster = hello.features & Hello.fleetFeature != 0
            if let refusal = refusal(of: node, start) ?? (hasRoster ? nil : refusal(ofForgotten: node)) {
                return refuseConnection(link, refusal, sendsError: true)
            }
            if dialled == nil { welcome(link, .peer(identity, .log, self.start), correlation: header.correlation) }
            guard !hasRoster else { return introduce(on: link, to: node, start, dialled: dialled) }
            finishHandshake(with: node, start, willingness: nil, on: link, dialled: dialled)
        case .peer(_, .bulk, _), .client, .server:
            refuseConnection(link, FlotillaError(.unsupported, "connection role not supported"), sendsError: true)
        }
    }

    private func welcome(_ link: Link, _ role: Hello.Role, correlation: UInt64) {
        let hello = Hello(role: role, features: Hello.nodeFeatures)
        link.write { $0.writeFrame(.welcome, correlation: correlation) { hello.encode(into: &$0) } }
        markDirty(link)
    }

    /// Closes connections that have sent no hello within `KernelConfiguration.helloPatience`.
    func checkHellos() {
        for link in links.all where link.isUnidentified && link.opened + configuration.helloPatience <= now {
            refuseConnection(link, FlotillaError(.refused, "no hello in time"), sendsError: true)
        }
    }

    // MARK: Frames of clients

    func receiveFromClient(_ header: FrameHeader, _ body: ByteBuffer, on link: Link) throws(WireError) {
        guard let type = FrameType(rawValue: header.type) else {
            if header.type == HealingRequest.frameType, let request = try HealingRequest.decode(body) {
                return receive(request, correlation: header.correlation, on: link)
            }
            counters.unknownFrames += 1
            let error = FlotillaError(.unsupported, "frames of type \(header.type) are not known here")
            return respond(.error(error), to: link, correlation: header.correlation)
        }
        switch type {
        case .commands: try receiveCommands(body, on: link)
        case .queries: try receiveQueries(body, on: link)
        case .readLog where Self.wantsNoEntries(body):
            guard case .archive(.readLog(let uid, let index, _))? = try request(type, header, body, on: link) else {
                return
            }
            withServer(uid, link, header.correlation) {
                holdLog(from: index, of: $0, ticket(header.correlation, on: link))
            }
        default:
            guard let request = try request(type, header, body, on: link) else { return }
            func serve() { receive(request, correlation: header.correlation, on: link) }
            guard let action = auditedAction(of: request) else { return serve() }
            audit(type, at: request.place, action: action, correlation: header.correlation, on: link, serve: serve)
        }
    }

    /// The request in a frame. A frame that is none is answered here.
    private func request(
        _ type: FrameType, _ header: FrameHeader, _ body: ByteBuffer, on link: Link
    ) throws(WireError) -> ClientRequest? {
        if let request = try ClientRequest.decode(type, body: body) {
            guard let refusal = refusalOfCatalogue(request.place) else { return request }
            respond(.error(refusal), to: link, correlation: header.correlation)
            return nil
        }
        counters.unknownFrames += 1
        let error = FlotillaError(.unsupported, "a client may not send frames of type \(type)")
        respond(.error(error), to: link, correlation: header.correlation)
        return nil
    }

    // MARK: Frames of other nodes

    private func receive(
        _ header: FrameHeader, _ body: ByteBuffer, from peer: Peer, on link: Link
    ) throws(WireError) {
        peer.counters.framesReceived += 1
        guard let type = FrameType(rawValue: header.type) else {
            guard header.type == HealingMessage.frameType, let message = try HealingMessage.decode(body),
                let id = peer.id
            else {
                counters.unknownFrames += 1
                return
            }
            noteSignOfLife(of: peer, nil, on: link, isWhole: true)
            return receive(message, from: id)
        }
        noteSignOfLife(of: peer, type, on: link, isWhole: true)
        if type.isConsensus {
            // Servers learn that a node is down when that happens, and once only. If they took a message from a leader
            // there afterwards, they would follow it for ever. What is dropped here is sent again once both sides are
            // up.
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
        case .startServer(let request): start(request, for: peer, correlation: correlation)
        case .startServerReply(let reply): receiveStartReply(reply, from: peer)
        case .deleteServer(let cluster): startWasGivenUp(cluster, by: peer)
        case .unknownServer(let uid, let cluster): memberIsMissing(uid, of: cluster, on: peer)
        case .clustersDeleted(let clusters): receiveClusterEnds(clusters, from: peer)
        case .deletionsHeard(let clusters):
            for cluster in clusters {
                peer.deletions.acknowledge(cluster)
                endWasHeard(of: cluster, by: peer)
            }
        case .addresses(let places): receiveAddresses(places)
        case .emptyNodes(let names): peer.emptyNodes = names
        case .machines(let machines, let approved):
            receive(machines, from: peer)
            receiveApprovals(approved)
        case .forwardedCommand(let server, let cluster, let command):
            if peer.isUp { appendForwarded(command, to: server, of: cluster) }
        case .serversLost(let servers): receiveLostServers(servers, from: peer)
        case .leftBehind(let servers): receiveLeftBehind(servers, from: peer)
        case .snapshotRequest(let request): receive(request, from: peer)
        case .snapshotPart(let part): receive(part, from: peer)
        case .entriesRequest(let request): receive(request, from: peer)
        case .entriesReply(let reply): receive(reply, from: peer)
        case .memberDigest(let digest): receive(digest, from: peer)
        case .replacement(let replacement): receive(replacement, from: peer)
        case .progressQuery(let address): answerProgressQuery(address, from: peer)
        case .progressReport(let report): receive(report, from: peer)
        case .roster(let update): receive(update, from: peer)
        case .whoHas(let questions): answer(questions, correlation: correlation, from: peer, on: link)
        case .nameHolders(let holders): receive(holders: holders, of: correlation, from: peer)
        }
    }

    /// Sends a message to a node; drops it if the node is not connected.
    func send(_ message: PeerMessage, correlation: UInt64 = 0, to peer: Peer) {
        guard let link = peer.link else { return }
        write(message, correlation: correlation, to: link)
    }

    func write(_ message: PeerMessage, correlation: UInt64 = 0, to link: Link) {
        link.write { $0.writeFrame(message.frameType, correlation: correlation) { message.encodeBody(into: &$0) } }
        markDirty(link)
    }
}
