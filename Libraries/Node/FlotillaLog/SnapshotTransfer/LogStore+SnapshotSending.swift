import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// The result of a member's request for a chunk.
package enum ChunkRequestResult {
    /// The chunk will be sent. The host must call `checkTransfers` periodically.
    case accepted
    /// The member has no disk space for the snapshot, and is offered the newest snapshot later.
    case memberLacksSpace
    /// The snapshot is gone or damaged. The host sends the reply.
    case unavailable(reply: SnapshotPart)
}

/// Sends snapshots to members. The receiver requests each chunk, so chunks arrive little faster than the receiver can
/// write them, and an interrupted transfer resumes at the same position.
///
/// The event `snapshotEnded` makes the consensus probe a member, which leads to a new offer if the member needs one.
extension LogStore {
    // MARK: Offers

    /// Offers a snapshot to a member that needs entries which are no longer in the Raft log.
    package func offerSnapshot(of server: Server, to member: ServerUID) {
        let (log, base) = (server.log, host.position(of: server).base)
        // A chosen snapshot is kept while the log continues it. Newer snapshots may come faster than flushes or
        // transfers end, and then no snapshot would ever arrive.
        if log.outgoing[member]?.file.map({ $0.index < base }) ?? true { log.outgoing.restart(member, at: now) }
        log.outgoing[member]?.renew(at: now)
        // A damaged snapshot is replaced soon.
        guard let file = log.outgoing[member]?.file ?? log.floor, file.index >= base,
            !log.damagedSnapshots.contains(file)
        else { return }
        let needsFlush = log.needsFlush(toSend: file)
        log.outgoing[member]?.choose(file, needsFlush: needsFlush)
        guard !needsFlush else { return flush(server, through: file.index) }
        host.send(.offer(SnapshotName(file), to: member), from: server)
    }

    /// Makes the offers that had to wait for a flush.
    func offerFlushedSnapshots(of server: Server) {
        for member in server.log.outgoing.membersWithoutOffer { host.step(server, .snapshotEnded(member)) }
    }

    /// Offers the new floor, which needs no entries, instead of the snapshots that wait for a flush. Their entries are
    /// about to leave memory, and could then never be flushed.
    func replaceUnflushedOffers(of server: Server) {
        for member in server.log.outgoing.members(where: \.awaitsFlush) {
            server.log.outgoing.restart(member, at: now)
            host.step(server, .snapshotEnded(member))
        }
        server.log.clients.endReadsAwaitingFlush()
    }

    /// Called when the flush for an offer lacks disk space. A compaction may free some space, but spares the segments of
    /// every older snapshot that is being sent. The floor therefore replaces those snapshots.
    func freeDiskSpaceForOffers(of log: ServerLog) {
        guard let floor = log.floor else { return }
        for member in log.outgoing.members(where: \.awaitsFlush) {
            log.outgoing[member]?.choose(floor, needsFlush: true)
            log.compaction.request()
        }
    }

    // MARK: Chunks

    package func receive(
        _ request: SnapshotRequest, for server: Server, over connection: ChunkConnection
    ) -> ChunkRequestResult {
        let (log, member) = (server.log, request.address.sender)
        if request.snapshot.index == .zero, log.outgoing[member] != nil {
            log.outgoing[member]?.memberDeclined()
            return .memberLacksSpace
        }
        guard let file = log.snapshot(request.snapshot), !log.damagedSnapshots.contains(file) else {
            return .unavailable(reply: SnapshotPart(.gone, answering: request))
        }
        var transfer = log.outgoing[member] ?? OutgoingTransfer(at: now)
        let response = transfer.request(request.position, of: file, connection.pings, at: now)
        log.outgoing[member] = transfer
        if response == .verifyAndRead { start(.verify(file), of: server, .verifySnapshot) }
        if response == .wait {
            readAhead(for: member, of: server, over: connection)
        } else {
            readChunk(of: file, of: server, answering: request, to: connection.node)
        }
        return .accepted
    }

    private func readChunk(
        of file: SnapshotFile, of server: Server, answering request: SnapshotRequest, to node: NodeID
    ) {
        let segments = server.log.segments
        start(.readChunk(file, segments, request.position), of: server, .readChunk(request, for: node, from: segments))
    }

    func chunkRead(
        _ content: SnapshotPart.Content, from segments: SegmentSet, of server: Server,
        answering request: SnapshotRequest, to node: NodeID
    ) {
        if case .gone = content,
            let file = handleMissingChunk(of: request.snapshot, at: request.position, readFrom: segments, of: server)
        {
            return readChunk(of: file, of: server, answering: request, to: node)
        }
        host.send(.chunk(SnapshotPart(content, answering: request), to: node), from: server)
    }

    /// Handles a read that did not find its chunk. Live entries that are really missing are fetched from other members.
    ///
    /// - Returns: the snapshot to read again, if a compaction may have moved the entries during the read.
    package func handleMissingChunk(
        of name: SnapshotName, at position: SnapshotPosition, readFrom segments: SegmentSet, of server: Server
    ) -> SnapshotFile? {
        if segments.segments != server.log.segments.segments, let file = server.log.snapshot(name) { return file }
        if case .entries = position { _ = fillGaps(of: server) }
        return nil
    }

    /// Called when the connection can accept a queued chunk.
    ///
    /// - Returns: whether to send the chunk. The member may have requested a different chunk in the meantime.
    package func confirmSending(_ part: SnapshotPart, from server: Server, over connection: ChunkConnection) -> Bool {
        let (log, member) = (server.log, part.address.target)
        guard log.outgoing[member]?.expects(part) == true else { return false }
        log.outgoing[member]?.send(part, connection.pings)
        if case .gone = part.content { log.outgoing.restart(member, at: now) }
        readAhead(for: member, of: server, over: connection)
        return true
    }

    private func readAhead(for member: ServerUID, of server: Server, over connection: ChunkConnection) {
        let log = server.log
        guard connection.acceptsEarlyChunks, let file = log.outgoing[member]?.file,
            let position = log.outgoing[member]?.readAhead()
        else { return }
        let request = SnapshotRequest(
            address: log.address(of: member).reversed, snapshot: SnapshotName(file), position: position)
        readChunk(of: file, of: server, answering: request, to: connection.node)
    }

    // MARK: Timeouts

    /// Ends or renews the transfers to members that have stopped requesting chunks.
    func checkOutgoingTransfers(of server: Server) {
        let log = server.log
        guard !log.outgoing.isEmpty else {
            // The release waits for the check after the last transfer, because the member may get another offer first.
            if log.outgoing.needsRelease { releaseSentSnapshots(of: server) }
            return
        }
        log.outgoing.filesWereKept()
        for member in log.outgoing.members(where: { $0.isIdle(at: now) }) {
            if mayStillNeedLog(member, of: server) {
                log.outgoing[member]?.renew(at: now)
            } else {
                log.outgoing[member] = nil
            }
            host.step(server, .snapshotEnded(member))
        }
    }

    /// Whether a member may still be restoring its state, or has not reached the newest snapshot. If the log were
    /// compacted now, the member would need one snapshot after another.
    private func mayStillNeedLog(_ member: ServerUID, of server: Server) -> Bool {
        guard let transfer = server.log.outgoing[member], let file = transfer.file, transfer.maySucceed(at: now),
            host.position(of: server).isLeader, let follower = host.follower(member, of: server), follower.isUp
        else { return false }
        return follower.match < max(file.index, server.log.floorIndex)
    }
}

extension SnapshotPart {
    init(_ content: Content, answering request: SnapshotRequest) {
        self.init(
            address: request.address.reversed, snapshot: request.snapshot, position: request.position, content: content)
    }
}
