import FlotillaAccess
import FlotillaWire
import NIOCore

/// Decodes the requests of clients and the messages of peers that the engine does not handle itself.
extension Kernel {
    package func receiveRequest(_ header: FrameHeader, _ body: ByteBuffer, on link: Link) throws(WireError) {
        guard let type = FrameType(rawValue: header.type) else {
            if header.type == HealingRequest.frameType, let request = try HealingRequest.decode(body) {
                return receive(request, correlation: header.correlation, on: link)
            }
            return engine.refuseUnknownFrame(
                header, on: link, because: "frames of type \(header.type) are not known here")
        }
        switch type {
        case .readLog where Engine.wantsNoEntries(body):
            guard case .archive(.readLog(let uid, let index, _))? = try request(type, header, body, on: link) else {
                return
            }
            withServer(uid, link, header.correlation) {
                engine.holdLog(from: index, of: $0, engine.ticket(header.correlation, on: link))
            }
        case .overview:
            guard case .overview(let last, let limit)? = try request(type, header, body, on: link) else { return }
            let detail = OverviewDetail(requestedBy: body)
            list(for: engine.ticket(header.correlation, on: link)) {
                .nodeOverview($0.overview(after: last, limit: limit, detail: detail))
            }
        default:
            guard let request = try request(type, header, body, on: link) else { return }
            func serve() { receive(request, correlation: header.correlation, on: link) }
            guard let action = auditedAction(of: request) else { return serve() }
            engine.audit(
                type, at: request.place, action: action, correlation: header.correlation, on: link, serve: serve)
        }
    }

    /// Decodes the client request in a frame. If the frame is not a client request, or addresses the catalogue,
    /// responds with an error and returns `nil`.
    private func request(
        _ type: FrameType, _ header: FrameHeader, _ body: ByteBuffer, on link: Link
    ) throws(WireError) -> ClientRequest? {
        if let request = try ClientRequest.decode(type, body: body) {
            guard let refusal = refusalOfCatalogue(request.place) else { return request }
            engine.respond(.error(refusal), to: link, correlation: header.correlation)
            return nil
        }
        engine.refuseUnknownFrame(header, on: link, because: "a client may not send frames of type \(type)")
        return nil
    }

    package func receive(_ message: FleetMessage, from peer: Peer, on link: Link) {
        switch message {
        case .peer(let message, let correlation): receive(message, correlation: correlation, from: peer, on: link)
        case .healing(let message): if let node = peer.id { receive(message, from: node) }
        }
    }

    private func receive(_ message: PeerMessage, correlation: UInt64, from peer: Peer, on link: Link) {
        switch message {
        case .startServer(let request): start(request, for: peer, correlation: correlation)
        case .startServerReply(let reply): receiveStartReply(reply, from: peer)
        case .deleteServer(let cluster): startWasGivenUp(cluster, by: peer)
        case .clustersDeleted(let clusters): receiveClusterEnds(clusters, from: peer)
        case .deletionsHeard(let clusters):
            for cluster in clusters {
                peer.fleet.deletions.acknowledge(cluster)
                endWasHeard(of: cluster, by: peer)
            }
        case .emptyNodes(let names): peer.fleet.emptyNodes = names
        case .machines(let machines, let approved):
            receive(machines, from: peer)
            receiveApprovals(approved)
        case .serversLost(let servers): receiveLostServers(servers, from: peer)
        case .excluded(let servers): receiveExclusions(servers, from: peer)
        case .replacement(let replacement): receive(replacement, from: peer)
        case .progressQuery(let address): answerProgressQuery(address, from: peer)
        case .progressReport(let report): receive(report, from: peer)
        case .roster(let update): receive(update, from: peer)
        case .whoHas(let questions): answer(questions, correlation: correlation, from: peer, on: link)
        case .nameHolders(let holders): receive(holders: holders, of: correlation, from: peer)
        case .ping, .pong, .leaderships, .serverStopped, .goodbye, .unknownServer, .addresses, .forwardedCommand,
            .snapshotRequest, .snapshotPart, .entriesRequest, .entriesReply, .memberDigest:
            preconditionFailure("the engine handles frames of type \(message.frameType)")
        }
    }
}
