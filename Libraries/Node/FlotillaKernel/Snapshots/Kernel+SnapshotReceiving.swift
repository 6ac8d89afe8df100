import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire

/// Receives snapshots, chunk by chunk, from other members and from clients.
extension Kernel {
    /// How long to wait for a chunk before it is requested again.
    private static let chunkTimeout = Duration.seconds(1)
    /// How long a transfer may be without any chunk before it is given up.
    private static let transferTimeout = Duration.seconds(30)
    /// How long a complete snapshot waits while the log has no room for the record of its term.
    private static let termTimeout = Duration.seconds(5)
    /// How long offers are ignored after the disk had no room for a snapshot.
    static let fullDiskPause = Duration.seconds(5)

    func wantSnapshot(_ index: LogIndex, term: Term, of server: HostedServer, from sender: ServerUID) {
        // The leader keeps its log behind the snapshot that is being installed.
        guard !server.storage.isInstalling, server.storage.receivesFrom ?? now <= now else { return }
        let name = SnapshotName(index: index, term: term)
        if let incoming = server.storage.incoming {
            if incoming.name == name { return switchSender(of: server, from: sender) }
            guard name.index > incoming.name.index, !incoming.isWhole else { return }
            if let uploader = incoming.uploader {
                let reason = "\(server.creation.id) receives snapshot \(name) instead of \(incoming.name)"
                respond(.error(FlotillaError(.busy, reason)), to: uploader)
            }
        } else {
            // Other servers are offered theirs again, and receive them later.
            let count = trackedServers.count { !$0.isDeleted && $0.storage.incoming != nil }
            guard count < configuration.incomingSnapshots else { return }
            // Nothing is flushed during the transfer, which may take hours. The log files with these entries must not wait
            // for that. The entries of small servers are written to the log again.
            if server.table.byteCount > configuration.carryBytes {
                // A flush that is under way, or one that starts before all entries are durable, leaves some. The leader
                // offers a snapshot again soon.
                guard !server.storage.isWritingSegments, server.core.durableIndex == server.core.lastIndex else {
                    return
                }
                startFlush(of: server, through: server.core.durableIndex)
            }
        }
        server.storage.incoming = IncomingTransfer(
            name: name, sender: sender, position: .file(offset: 0), askedAt: now, progressAt: now,
            lastEarlierJob: jobNumber)
        trackTimeouts(of: server)
        requestChunk(of: server)
        queueRole(.receivingSnapshot, of: server)
    }

    /// The transfer restarts, since the files of two servers may differ for the same snapshot.
    private func switchSender(of server: HostedServer, from sender: ServerUID) {
        guard let incoming = server.storage.incoming, incoming.sender != sender, !incoming.isWhole else { return }
        server.storage.incoming?.sender = sender
        server.storage.incoming?.early = EarlyChunks()
        if incoming.isWriting {
            server.storage.incoming?.mustRestart = true
        } else {
            server.storage.incoming?.position = .file(offset: 0)
            requestChunk(of: server)
        }
    }

    private func requestChunk(of server: HostedServer) {
        guard let incoming = server.storage.incoming, !incoming.isWriting, !incoming.isWhole else { return }
        server.storage.incoming?.askedAt = now
        request(incoming.name, at: incoming.position, from: incoming.sender, for: server)
    }

    private func request(
        _ name: SnapshotName, at position: SnapshotPosition, from sender: ServerUID, for server: HostedServer
    ) {
        guard let peer = server.peer(of: sender) else { return }
        let address = ConsensusAddress(cluster: server.creation.clusterID, sender: server.uid, target: sender)
        send(.snapshotRequest(SnapshotRequest(address: address, snapshot: name, position: position)), to: peer)
    }

    /// The disk has no room for a snapshot. A request for the snapshot of index 0 tells the sender that it need keep
    /// nothing for this member. Nodes before 0.3 answer that they don't have it.
    func postponeSnapshots(for server: HostedServer) {
        guard let incoming = server.storage.incoming else { return }
        server.storage.receivesFrom = now + Self.fullDiskPause
        request(SnapshotName(index: .zero, term: .zero), at: .file(offset: 0), from: incoming.sender, for: server)
    }

    func receive(_ part: SnapshotPart, from peer: Peer) {
        guard let server = servers[part.address.target], server.creation.clusterID == part.address.cluster,
            let incoming = server.storage.incoming, incoming.name == part.snapshot,
            incoming.sender == part.address.sender, !incoming.isWhole
        else { return }
        if incoming.isWriting {
            server.storage.incoming?.early.add(part)
        } else if incoming.position == part.position {
            take(part.content, for: server)
        }
    }

    private func take(_ content: SnapshotPart.Content, for server: HostedServer) {
        if case .gone = content { abandonTransfer(of: server) } else { write(content, for: server) }
    }

    func write(_ content: SnapshotPart.Content, for server: HostedServer) {
        guard let incoming = server.storage.incoming else { return }
        server.storage.incoming?.isWriting = true
        server.storage.incoming?.progressAt = now
        let order = ChunkOrder(
            cluster: server.creation.clusterID, snapshot: incoming.name, position: incoming.position,
            content: content, number: reserveSegmentNumbers(of: server), salt: random.next())
        start(.writeChunk(order), of: server.uid, .writeChunk(incoming.name))
    }

    /// - Parameter next: the position of the next chunk; `nil` if the snapshot is complete.
    func chunkWritten(of name: SnapshotName, next: SnapshotPosition?, for server: HostedServer) {
        guard server.storage.incoming?.name == name else { return }
        server.storage.incoming?.isWriting = false
        // Another leader may have sent the entries themselves. Nothing is flushed during a transfer, so it must not go on.
        guard name.index > server.core.commitIndex else { return abandonTransfer(of: server) }
        // Writing may have taken longer than a transfer may be without a chunk.
        server.storage.incoming?.progressAt = now
        let mustRestart = server.storage.incoming?.mustRestart ?? false
        server.storage.incoming?.mustRestart = false
        if let next = mustRestart ? .file(offset: 0) : next {
            server.storage.incoming?.position = next
            tellUploader(of: server, next: next)
            // Also if the chunk is here: the request lets the sender go further ahead.
            requestChunk(of: server)
            if let content = server.storage.incoming?.early.take(at: next) { take(content, for: server) }
        } else {
            server.storage.incoming?.isWhole = true
        }
    }

    // MARK: The end

    /// Ends a transfer, if there is one, and has its unfinished files removed. A client that was sending the snapshot
    /// gets the error.
    func endTransfer(of server: HostedServer, _ error: FlotillaError) {
        let transfer = server.storage.incoming
        server.storage.incoming = nil
        if server.core.role == .follower { queueRole(.follower, of: server) }
        guard let transfer else { return }
        start(.abandon, of: server.uid, .chore)
        if let uploader = transfer.uploader { respond(.error(error), to: uploader) }
    }

    func abandonTransfer(of server: HostedServer) {
        endTransfer(
            of: server, FlotillaError(.timeout, "the snapshot transfer was abandoned: its chunks arrived too slowly"))
        startWaitingJobs(of: server)
    }

    // MARK: Progress

    /// Checks all transfers of snapshots, in both directions.
    func checkSnapshotTransfers() {
        for server in trackedServers where !server.isDeleted {
            checkIncomingTransfer(of: server)
            checkOutgoingTransfers(of: server)
        }
    }

    private func checkIncomingTransfer(of server: HostedServer) {
        installIfWhole(server)
        if waitsForFullLog(server) {
            abandonTransfer(of: server)
            startFlush(of: server, through: server.core.durableIndex)
        }
        if let incoming = server.storage.incoming, !incoming.isWriting, !incoming.isWhole {
            if incoming.progressAt + Self.transferTimeout <= now {
                abandonTransfer(of: server)
            } else if incoming.askedAt + Self.chunkTimeout <= now {
                requestChunk(of: server)
            }
        }
    }

    /// Whether a complete snapshot waits for the record of its term, and the log waits for a file. This server may be
    /// the reason that no file is released, because it flushes nothing before the installation.
    private func waitsForFullLog(_ server: HostedServer) -> Bool {
        guard walStatus.waitingForFile, let incoming = server.storage.incoming, incoming.isWhole else { return false }
        return server.core.durableTerm < incoming.name.term && incoming.progressAt + Self.termTimeout <= now
    }
}
