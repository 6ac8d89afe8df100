import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// The result of a member's request for a chunk.
package enum ChunkRequestResult {
    /// The chunk will be sent. The host must call `checkTransfers` periodically.
    case accepted
    /// The member has no disk space for the snapshot, and is offered the newest snapshot later.
    case memberLacksSpace
    /// The snapshot has been deleted or is corrupted. The host must send `reply` to the member.
    case unavailable(reply: SnapshotPart)
}

/// Sends snapshots to other members. The receiver requests each chunk, so chunks arrive only slightly faster than the
/// receiver can write them, and an interrupted transfer resumes at the same position.
///
/// Reporting `Event.snapshotEnded` makes the `RaftServer` probe the receiver, which leads to a new offer if the
/// receiver still needs a snapshot.
extension LogStore {
    // MARK: Offers

    /// Offers a snapshot to a member that needs entries which are no longer in the Raft log.
    package func offerSnapshot(of server: Server, to member: ServerUID) {
        let (log, base) = (server.log, host.position(of: server).base)
        // Keep offering the previously chosen snapshot as long as the log has all entries after it. If snapshots are
        // taken faster than they are flushed or transferred, always switching to the newest would never complete a
        // transfer.
        if log.outgoing[member]?.file.map({ $0.index < base }) ?? true { log.outgoing.restart(member, at: now) }
        log.outgoing[member]?.renew(at: now)
        // Do not offer a corrupted snapshot. A replacement will be written soon.
        guard let file = log.outgoing[member]?.file ?? log.floor, file.index >= base,
            !log.corruptedSnapshots.contains(file)
        else { return }
        let needsFlush = log.needsFlush(toSend: file)
        log.outgoing[member]?.choose(file, needsFlush: needsFlush)
        guard !needsFlush else { return flush(server, through: file.index) }
        host.send(.offer(SnapshotName(file), to: member), from: server)
    }

    /// Triggers the snapshot offers that were waiting for a flush, by making the leader probe the affected members
    /// again.
    func offerFlushedSnapshots(of server: Server) {
        for member in server.log.outgoing.membersWithoutOffer { host.step(server, .snapshotEnded(member)) }
    }

    /// Replaces the offers that are waiting for a flush with offers of the new snapshot, which refers to no log
    /// entries. The entries that the older snapshots refer to are about to be removed from memory, and could then never
    /// be flushed.
    func replaceUnflushedOffers(of server: Server) {
        for member in server.log.outgoing.members(where: \.awaitsFlush) {
            server.log.outgoing.restart(member, at: now)
            host.step(server, .snapshotEnded(member))
        }
        server.log.clients.endReadsAwaitingFlush()
    }

    /// Switches the offers that are waiting for a flush to the current snapshot, and requests a compaction. Called when
    /// a flush runs out of disk space.
    ///
    /// A compaction may free space, but it must keep the segments of every older snapshot that is still being offered.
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
        guard let file = log.snapshot(request.snapshot), !log.corruptedSnapshots.contains(file) else {
            return .unavailable(reply: SnapshotPart(.gone, answering: request))
        }
        var transfer = log.outgoing[member] ?? OutgoingTransfer(at: now)
        let response = transfer.request(request.position, of: file, connection.pings, at: now)
        log.outgoing[member] = transfer
        if response == .verifyAndRead { verify(file, of: server) }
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
        if case .gone = content, postponeChunk(request, of: server) { return }
        host.send(.chunk(SnapshotPart(content, answering: request), to: node), from: server)
    }

    func chunkFailed(_ error: StorageError, of server: Server, answering request: SnapshotRequest, to node: NodeID) {
        repair(server, after: error)
        guard !postponeChunk(request, of: server) else { return }
        host.send(.chunk(SnapshotPart(.gone, answering: request), to: node), from: server)
    }

    /// Leaves a request for log entries unanswered while a repair may bring the entries back. The receiver repeats its
    /// request, and keeps the chunks that it has written. Once a repair has failed, only the newest snapshot waits: each
    /// read starts another repair, so the receiver would never get a newer snapshot that needs no lost entry.
    ///
    /// - Returns: `false` if the chunk is permanently unavailable.
    private func postponeChunk(_ request: SnapshotRequest, of server: Server) -> Bool {
        let log = server.log
        guard case .entries = request.position, log.repair != nil || log.repairBacklog.waiting != nil,
            let file = log.snapshot(request.snapshot), log.outgoing[request.address.sender]?.file == file,
            file.index >= log.floorIndex || log.repairBacklog.lostIndexes.isEmpty
        else { return false }
        log.outgoing[request.address.sender]?.readFailed(at: request.position)
        return true
    }

    /// Handles a snapshot read that did not find its chunk. If log entries that the snapshot refers to are really
    /// missing, starts fetching them from other members.
    ///
    /// - Returns: The snapshot to read again if a compaction may have moved the entries during the read, and otherwise
    ///   `nil`.
    package func handleMissingChunk(
        of name: SnapshotName, at position: SnapshotPosition, readFrom segments: SegmentSet, of server: Server
    ) -> SnapshotFile? {
        if segments.segments != server.log.segments.segments, let file = server.log.snapshot(name) { return file }
        if case .entries = position { _ = fillGaps(of: server) }
        return nil
    }

    /// Checks that a queued snapshot chunk is still wanted, and records it as sent. Called when the connection can
    /// accept the chunk.
    ///
    /// - Returns: Whether to send the chunk. The member may have requested a different chunk in the meantime.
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
        guard connection.isUp, let file = log.outgoing[member]?.file,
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
            // No transfer is left, so release the entries and files that were retained for transfers. This waits until
            // the check after the last transfer has ended, because the receiver may need another snapshot offer before
            // then.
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

    /// Whether the log must still be retained for a member that may be restoring a received snapshot, or that has not
    /// yet caught up with the newest snapshot. If the log were compacted now, the member would need one snapshot after
    /// another.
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
