import FlotillaConsensus
import FlotillaFleet
import FlotillaStorage
import FlotillaWire

/// Sends snapshots to members that need one. The receiver requests each chunk, so it gets them little faster than it
/// can write them, and an interrupted transfer continues where it was.
extension Kernel {
    /// How long a receiver may request nothing before it is offered a snapshot again.
    private static let offerPatience = Duration.seconds(3)
    /// How long a snapshot and the log behind it are kept after the last request. The receiver may take that long to
    /// restore its machine from a large state.
    private static let installTimeout = Duration.seconds(600)

    // MARK: Offers

    func offerSnapshot(of server: HostedServer, to uid: ServerUID) {
        // A transfer that is under way continues, even if there is a newer snapshot by now.
        var transfer = server.storage.outgoing[uid] ?? OutgoingTransfer(at: now)
        if let file = transfer.file, file.index < server.core.logTerms.baseIndex {
            transfer = OutgoingTransfer(at: now)
        }
        transfer.at = now
        server.storage.outgoing[uid] = transfer
        // A damaged snapshot is replaced soon.
        guard let file = transfer.file ?? server.storage.floor, file.index >= server.core.logTerms.baseIndex,
            !server.storage.damagedSnapshots.contains(file)
        else { return }
        // This snapshot stays the one to send. Newer ones may come faster than flushes end, and none would ever be sent.
        server.storage.outgoing[uid]?.file = file
        // The live entries of the snapshot are sent from segments.
        let awaitsFlush = file.liveCount > 0 && server.storage.flushed < file.index
        server.storage.outgoing[uid]?.awaitsFlush = awaitsFlush
        guard !awaitsFlush else { return startFlush(of: server, through: file.index) }
        let offer = InstallSnapshot(term: server.core.term, index: file.index, indexTerm: file.term)
        send(.installSnapshot(offer), from: server, to: uid)
    }

    /// Makes the offers that had to wait for a flush.
    func offerFlushedSnapshots(of server: HostedServer) {
        for uid in server.storage.outgoing.keys.sorted() {
            guard let transfer = server.storage.outgoing[uid], transfer.file == nil || transfer.awaitsFlush else {
                continue
            }
            step(server, .snapshotEnded(uid))
        }
    }

    /// Offers the newest snapshot, which needs no entries, in place of those that wait for a flush. The entries that these
    /// need leave memory now, so they could never be flushed.
    func replaceUnflushedOffers(of server: HostedServer) {
        for uid in server.storage.outgoing.keys.sorted() where server.storage.outgoing[uid]?.awaitsFlush == true {
            server.storage.outgoing[uid] = OutgoingTransfer(at: now)
            step(server, .snapshotEnded(uid))
        }
        server.storage.archiveReads = server.storage.archiveReads.filter { !$0.value.awaitsFlush }
    }

    /// The disk has no room for the entries that snapshots need before they can be sent. A compaction may free some, but
    /// spares segments for each snapshot that is being sent except the newest. So that one takes their place.
    func makeRoomForOffers(of server: HostedServer) {
        let newest = server.storage.floor
        for uid in server.storage.outgoing.keys where server.storage.outgoing[uid]?.awaitsFlush == true {
            server.storage.outgoing[uid]?.file = newest
            server.storage.wantsCompaction = true
        }
    }

    // MARK: Chunks

    func receive(_ request: SnapshotRequest, from peer: Peer) {
        guard peer.isUp, let node = peer.id else { return }
        guard let server = servers[request.address.target], server.creation.clusterID == request.address.cluster
        else { return send(.unknownServer(request.address.target, request.address.cluster), to: peer) }
        // The member has given up. It is offered the newest snapshot later.
        if request.snapshot.index == .zero, server.storage.outgoing[request.address.sender] != nil {
            server.storage.outgoing[request.address.sender]?.askedAt = nil
            server.storage.outgoing[request.address.sender]?.chunks = ChunkStream()
            if server.tenure?.starved.isFreeingSpace(on: node, at: now) == true { return }
            let reason = Eligibility.Obstacle.lacks(.disk).reason(on: peer.name)
            return copyWasRefused(to: request.address.sender, of: server, reason: reason, hasBegun: true)
        }
        guard let file = server.storage.snapshot(request.snapshot), !server.storage.damagedSnapshots.contains(file)
        else { return send(.snapshotPart(SnapshotPart(.gone, answering: request)), to: peer) }
        trackTimeouts(of: server)
        guard noteRequest(request, for: file, of: server, from: peer) else {
            return readAhead(request.address, of: server, for: peer)
        }
        readChunk(of: file, of: server, answering: request, to: node)
    }

    private func readChunk(
        of file: SnapshotFile, of server: HostedServer, answering request: SnapshotRequest, to node: NodeID
    ) {
        let segments = server.storage.segments
        start(.readChunk(file, segments, request.position), of: server.uid, .readChunk(request, node, segments))
    }

    /// A chunk was read for another member.
    func chunkRead(
        _ content: SnapshotPart.Content, from segments: SegmentSet, of server: HostedServer,
        answering request: SnapshotRequest, to node: NodeID
    ) {
        if mustReadAgain(content, from: segments, of: server), let file = server.storage.snapshot(request.snapshot) {
            return readChunk(of: file, of: server, answering: request, to: node)
        }
        noteGap(in: content, at: request.position, of: server)
        send(content, answering: request, to: node)
    }

    /// Updates the transfer to a member that requests a chunk.
    ///
    /// If the member begins for the second time, the snapshot is checked for damage: the member can't say why it has
    /// refused what it got.
    ///
    /// - Returns: `false` if this chunk is on its way. The member repeats its request when that takes long.
    private func noteRequest(
        _ request: SnapshotRequest, for file: SnapshotFile, of server: HostedServer, from peer: Peer
    ) -> Bool {
        let last = server.storage.outgoing[request.address.sender].flatMap {
            $0.file == file && $0.askedAt != nil ? $0 : nil
        }
        var transfer = last ?? OutgoingTransfer(at: now, file: file)
        defer { server.storage.outgoing[request.address.sender] = transfer }
        (transfer.at, transfer.askedAt, transfer.awaitsFlush) = (now, now, false)
        guard transfer.chunks.request(request.position, peer.pings) else { return false }
        guard request.position == .file(offset: 0) else { return true }
        transfer.beginnings += 1
        if last != nil, !transfer.isVerified {
            transfer.isVerified = true
            start(.verify(file), of: server.uid, .verify)
        }
        return true
    }

    /// Has the result of a read sent when the connection has room.
    func send(_ content: SnapshotPart.Content, answering request: SnapshotRequest, to node: NodeID) {
        peersByID[node]?.window.wait(.snapshotPart(SnapshotPart(content, answering: request)))
    }

    /// Sends a chunk whose turn has come, unless the member has asked for another one since.
    func send(_ part: SnapshotPart, to peer: Peer) {
        let member = part.address.target
        guard let server = servers[part.address.sender], let file = server.storage.outgoing[member]?.file,
            file.index == part.snapshot.index, server.storage.outgoing[member]?.chunks.preparing == part.position
        else { return }
        server.storage.outgoing[member]?.chunks.send(part, hasEntries: file.liveCount > 0, peer.pings)
        // The next offer is the newest snapshot.
        if case .gone = part.content { server.storage.outgoing[member] = OutgoingTransfer(at: now) }
        guard peer.isUp else { return }
        send(.snapshotPart(part), to: peer)
        readAhead(part.address.reversed, of: server, for: peer)
    }

    /// Reads the next chunk before it is requested. Nodes before 0.4 would drop it.
    ///
    /// - Parameter address: that of the member's requests.
    private func readAhead(_ address: ConsensusAddress, of server: HostedServer, for peer: Peer) {
        guard let node = peer.id, let link = peer.link, link.features.acceptsEarlyChunks,
            let file = server.storage.outgoing[address.sender]?.file,
            let position = server.storage.outgoing[address.sender]?.chunks.readAhead()
        else { return }
        let name = SnapshotName(index: file.index, term: file.term)
        let request = SnapshotRequest(address: address, snapshot: name, position: position)
        readChunk(of: file, of: server, answering: request, to: node)
    }

    // MARK: Progress

    /// Ends the transfers to members that don't request anything any more, and offers snapshots again.
    func checkOutgoingTransfers(of server: HostedServer) {
        guard !server.storage.outgoing.isEmpty else {
            // Not in the turn in which the last transfer has ended: the member may be offered another snapshot in it.
            if server.storage.mustReleaseSent { releaseSentSnapshots(by: server) }
            return
        }
        server.storage.mustReleaseSent = true
        for uid in server.storage.outgoing.keys.sorted() {
            guard let last = server.storage.outgoing[uid]?.at, last + Self.offerPatience <= now else { continue }
            if mayStillNeed(uid, of: server) {
                server.storage.outgoing[uid]?.at = now
            } else {
                server.storage.outgoing[uid] = nil
            }
            step(server, .snapshotEnded(uid))
        }
    }

    /// Whether a member may still be restoring its machine from a snapshot, or is behind the newest one. If the log was
    /// compacted now, the member would need another snapshot, again and again. It does not report what it does.
    private func mayStillNeed(_ uid: ServerUID, of server: HostedServer) -> Bool {
        guard let transfer = server.storage.outgoing[uid], let file = transfer.file,
            transfer.awaitsFlush || transfer.askedAt.map({ $0 + Self.installTimeout > now }) ?? false,
            !transfer.isRepeating,
            server.core.role == .leader,
            let member = server.core.peerOverview.first(where: { $0.uid == uid }), member.isUp
        else { return false }
        return member.match < max(file.index, server.storage.floor?.index ?? .zero)
    }
}

extension SnapshotPart {
    fileprivate init(_ content: Content, answering request: SnapshotRequest) {
        self.init(
            address: request.address.reversed, snapshot: request.snapshot, position: request.position, content: content)
    }
}
