import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// Receives and installs snapshots from other members and from clients. The functions are in the order of a transfer.
extension LogStore {
    /// How long a completely received snapshot waits for a blocked WAL to make the snapshot's term durable, before the
    /// transfer is abandoned.
    private static var termTimeout: Duration { .seconds(5) }

    // MARK: The offer

    /// Starts to receive a snapshot if that is possible now. The sender repeats an offer that is ignored.
    package func receiveOffer(of name: SnapshotName, from sender: ServerUID, for server: Server) {
        let log = server.log
        // Ignore offers while an earlier snapshot is being installed. This member will not need another snapshot,
        // because the leader retains the entries after the earlier snapshot. Also ignore offers for a while after a
        // snapshot did not fit on the disk.
        guard !log.work.isInstalling, log.offersIgnoredUntil ?? now <= now else { return }
        let previous = log.incoming
        if let previous {
            guard !previous.isComplete else { return }
            if previous.name == name, previous.sender != sender {
                log.incoming?.switchSender(to: sender)
                requestChunk(for: server)
            }
            guard name.index > previous.name.index else { return }
        } else {
            guard !receivers.isFull, flushBeforeTransfer(server) else { return }
        }
        log.incoming = IncomingTransfer(id: receivers.add(log.uid), name: name, sender: sender, at: now)
        host.report(.incomingSnapshot(.started(name, replacing: previous?.name)), of: server)
        requestChunk(for: server)
    }

    /// Starts a flush of the member's entries before a snapshot transfer begins.
    ///
    /// No flush can run during a transfer, which may take hours, and WAL files must not be retained for that long. A
    /// member with few entries needs no flush, because its entries can be appended to the WAL again.
    ///
    /// - Returns: `false` if a flush is needed but cannot include all entries yet.
    private func flushBeforeTransfer(_ server: Server) -> Bool {
        guard server.log.table.byteCount > settings.carryBytes else { return true }
        let position = host.position(of: server)
        guard !server.log.work.isWritingSegments, position.durable == position.last else { return false }
        flush(server, through: position.durable)
        return true
    }

    // MARK: Chunks

    private func requestChunk(for server: Server) {
        let log = server.log
        guard let incoming = log.incoming, let position = incoming.awaitedChunk else { return }
        log.incoming?.chunkRequested(at: now)
        let request = SnapshotRequest(
            address: log.address(of: incoming.sender), snapshot: incoming.name, position: position)
        host.send(.chunkRequest(request), from: server)
    }

    /// Handles a chunk from another member. A chunk that does not belong to the current transfer is ignored.
    package func receive(_ part: SnapshotPart, for server: Server) {
        guard let incoming = server.log.incoming, incoming.name == part.snapshot, incoming.sender == part.address.sender
        else { return }
        switch incoming.phase {
        case .awaitingChunk(let position): if position == part.position { writeChunk(part.content, for: server) }
        case .writingChunk: server.log.incoming?.buffer(part)
        case .complete: break
        }
    }

    /// Writes the chunk that the transfer awaits.
    package func writeChunk(_ content: SnapshotPart.Content, for server: Server) {
        let log = server.log
        guard let incoming = log.incoming, let position = incoming.awaitedChunk else {
            preconditionFailure("no chunk is awaited")
        }
        if case .gone = content { return abandonIncomingTransfer(of: server) }
        log.incoming?.beginWriting()
        let order = ChunkOrder(
            cluster: log.cluster, snapshot: incoming.name, position: position, content: content,
            number: log.reserveSegmentNumbers(), salt: host.nextRandom())
        start(.writeChunk(order), of: server, .writeChunk(incoming.id))
    }

    func chunkWritten(of transfer: IncomingTransfer.ID, next: SnapshotPosition?, for server: Server) {
        let log = server.log
        guard let incoming = log.incoming, incoming.id == transfer else { return }
        // Abandon the transfer if the entries that the snapshot covers have been committed here in the meantime, for
        // example from another leader. The transfer would only block flushes.
        guard incoming.name.index > host.position(of: server).committed else {
            return abandonIncomingTransfer(of: server)
        }
        log.incoming?.endWriting(next: next, at: now)
        guard let position = log.incoming?.awaitedChunk else { return }
        host.report(.incomingSnapshot(.chunkWritten(next: position)), of: server)
        // Request the chunk even if it is already buffered. The request acknowledges the earlier chunks, which lets the
        // sender send more.
        requestChunk(for: server)
        if let content = log.incoming?.removeBufferedChunk() { writeChunk(content, for: server) }
    }

    // MARK: Installation

    /// Gives the files of a completely received snapshot their final names, once no other job is changing the member's
    /// files and the snapshot's term is durable in the WAL. No stored entry may have a later term than the durable
    /// term.
    package func commitIncomingSnapshot(of server: Server) {
        let log = server.log
        guard let incoming = log.incoming, incoming.isComplete, !log.work.isWritingSegments,
            !log.work.isWritingSnapshot, !host.machineStatus(of: server).isRestoring
        else { return }
        let position = host.position(of: server)
        guard position.durableTerm >= incoming.name.term else { return }
        guard incoming.name.index > position.committed else { return abandonIncomingTransfer(of: server) }
        log.work.begin(.commit)
        start(.commit(incoming.name), of: server, .commit(incoming.id))
    }

    func snapshotCommitted(
        _ file: SnapshotFile, _ metadata: SnapshotMetadata, _ segments: [Segment], for server: Server
    ) {
        let log = server.log
        precondition(log.incoming?.isComplete == true, "a snapshot was committed without a complete transfer")
        log.incoming = nil
        receivers.remove(log.uid)
        log.offersIgnoredUntil = nil
        log.work.beginInstalling()
        log.addReceived(file, with: segments)
        host.report(.incomingSnapshot(.committed(file, metadata)), of: server)
    }

    /// Finishes the installation of a received snapshot whose files are durable. The host must call `startWaitingJobs`
    /// afterwards.
    ///
    /// - Parameter replaceState: Makes the state machine and the `RaftServer` continue from the snapshot.
    package func install(_ file: SnapshotFile, for server: Server, replaceState: () -> Void) {
        server.log.markInstalled(file)
        replaceState()
        host.append(.snapshotFloor(server.log.uid, file.index, file.term))
        host.releaseMemory(of: server)
        server.log.work.end(.install)
    }

    // MARK: Failures

    /// Handles the timeouts of a member's incoming and outgoing snapshot transfers. Called periodically while
    /// `ServerLog.isTransferring` is `true`.
    package func checkTransfers(of server: Server) {
        commitIncomingSnapshot(of: server)
        if let incoming = server.log.incoming { checkProgress(of: incoming, for: server) }
        checkOutgoingTransfers(of: server)
    }

    private func checkProgress(of incoming: IncomingTransfer, for server: Server) {
        if waitsForBlockedWAL(incoming, of: server) {
            abandonIncomingTransfer(of: server)
            flush(server, through: host.position(of: server).durable)
        } else if incoming.hasStalled(at: now) {
            abandonIncomingTransfer(of: server)
        } else if incoming.isChunkOverdue(at: now) {
            requestChunk(for: server)
        }
    }

    /// Detects a possible deadlock: the received snapshot waits for the WAL to record its term, the WAL waits for a
    /// file to be released, and that release may wait for a flush of this member, which the transfer blocks.
    private func waitsForBlockedWAL(_ incoming: IncomingTransfer, of server: Server) -> Bool {
        incoming.isComplete && host.disk.isWALBlocked && host.position(of: server).durableTerm < incoming.name.term
            && incoming.progressAt + Self.termTimeout <= now
    }

    func transferJobFailed(of transfer: IncomingTransfer.ID, _ error: StorageError, for server: Server) {
        if let incoming = server.log.incoming, incoming.id == transfer {
            if error.isOutOfSpace { declineSnapshots(from: incoming.sender, for: server) }
            endIncomingTransfer(of: server, .notWritten(incoming.name, error))
        }
        // If the disk is full, schedule a cleanup, because obsolete files may be occupying the space.
        if error.isOutOfSpace { retries.scheduleCompactions(by: now + .seconds(1)) }
        endNodeIfDiskFailed(error)
    }

    /// Notifies the sender that this member has no disk space for a snapshot, and ignores offers for a while.
    ///
    /// The notice is a request for the snapshot at index 0, which makes the sender stop retaining data for this member.
    private func declineSnapshots(from sender: ServerUID, for server: Server) {
        server.log.offersIgnoredUntil = now + IncomingTransfer.fullDiskPause
        let request = SnapshotRequest(
            address: server.log.address(of: sender), snapshot: SnapshotName(index: .zero, term: .zero),
            position: .file(offset: 0))
        host.send(.chunkRequest(request), from: server)
    }

    private func abandonIncomingTransfer(of server: Server) {
        endIncomingTransfer(of: server, .abandoned)
        startWaitingJobs(of: server)
    }

    /// Ends the member's incoming snapshot transfer, if any, and deletes the partially received files.
    func endIncomingTransfer(of server: Server, _ failure: TransferFailure) {
        guard server.log.incoming.take() != nil else { return }
        receivers.remove(server.log.uid)
        start(.abandon, of: server, .removePartialSnapshot)
        host.report(.incomingSnapshot(.failed(failure)), of: server)
    }
}
