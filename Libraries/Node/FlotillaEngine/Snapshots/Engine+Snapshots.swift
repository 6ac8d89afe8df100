import FlotillaConsensus
import FlotillaLog
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Takes snapshots and checkpoints of the state machines on this node. A checkpoint is a snapshot that does not yet
/// allow the Raft log to be compacted.
extension Engine {
    // MARK: Scheduling

    /// Takes a snapshot or checkpoint if one is due. A snapshot is due when enough bytes were applied since the last
    /// snapshot, the state machine has released enough of the log, or a client has requested a snapshot.
    func takeSnapshotIfDue(of server: HostedServer) {
        if server.isPlain, server.bytesSinceSnapshot < server.snapshotDistance { return }
        guard !server.log.work.isWritingSnapshot, server.hasMachine, server.failure == nil, !server.hasEnded,
            server.applied != server.core.endIndex, !server.isLent
        else { return }
        // Ignore the requests that an already written snapshot covers. Those clients receive their response when the
        // snapshot's record is durable in the write-ahead log.
        let newest = server.log.snapshots.newestIndex
        let isRequested = server.snapshotWaiters.contains { $0 > newest }
        guard server.snapshotRetry.allowsAttempt(isRequested: isRequested) else { return }
        if bytesToSnapshot(of: server) <= 0 || server.log.corruptedSnapshots.needsReplacement {
            takeSnapshot(of: server, .snapshot)
        } else if isCursorFarEnough(server) {
            if !promoteCheckpoint(of: server) { takeSnapshot(of: server, .snapshot) }
        } else if isRequested {
            takeSnapshot(of: server, .snapshot)
        } else if server.wantsCheckpoint, isFarFromCheckpoint(server) {
            takeSnapshot(of: server, .checkpoint)
        }
    }

    /// Returns whether a snapshot or checkpoint may become due for a reason other than the number of applied bytes.
    func isSnapshotWanted(of server: HostedServer) -> Bool {
        server.log.corruptedSnapshots.needsReplacement || isCursorFarEnough(server) || !server.snapshotWaiters.isEmpty
            || server.wantsCheckpoint
    }

    /// Returns the number of bytes of entries that the member must still apply before its next snapshot is due.
    func bytesToSnapshot(of server: HostedServer) -> Int {
        snapshotDistance(of: server) - server.bytesSinceSnapshot
    }

    /// Returns the number of applied bytes between two snapshots. The distance is at least the size of the last
    /// snapshot, so that writing snapshots never costs more than writing the log.
    func snapshotDistance(of server: HostedServer) -> Int {
        max(server.log.policy.snapshotBytes, Int(clamping: server.log.snapshots.newestBytes))
    }

    /// Restarts the count of applied bytes for the next snapshot. The count starts at a random value, so that the
    /// members of a cluster take their snapshots at different times.
    func startCountingBytes(of server: HostedServer) {
        server.bytesSinceSnapshot = Int(random.next() % UInt64(max(1, snapshotDistance(of: server) / 4)))
    }

    /// Makes a snapshot due, regardless of how many bytes were applied since the last snapshot.
    func takeSnapshotSoon(of server: HostedServer) {
        server.bytesSinceSnapshot += max(0, bytesToSnapshot(of: server))
        markDirty(server)
    }

    private func isCursorFarEnough(_ server: HostedServer) -> Bool {
        let last = server.log.snapshots.newestIndex
        return server.releaseCursor >= last + server.log.policy.snapshotInterval
    }

    /// Returns whether enough entries were applied since the last checkpoint or snapshot to take another checkpoint.
    /// The minimum distance is needed because each checkpoint contains the whole state, and a state machine may request
    /// a checkpoint with every command.
    private func isFarFromCheckpoint(_ server: HostedServer) -> Bool {
        let snapshots = server.log.snapshots
        let last = max(snapshots.newestIndex, snapshots.checkpoints.last?.index ?? .zero)
        return server.applied >= last + server.log.policy.checkpointInterval
    }

    // MARK: Clients that wait for a snapshot

    /// Handles a client's request for a snapshot, and responds when a snapshot covers the member's current applied
    /// index.
    package func takeSnapshot(of server: HostedServer, for ticket: RequestTicket) {
        if let refusal = refusalOfState(by: server) { return respond(.error(refusal), to: ticket) }
        guard server.applied > .zero else { return respond(.done, to: ticket) }
        wait(ticket, for: server.applied, in: &server.snapshotWaiters)
        // Check an existing snapshot before confirming it. The state in memory may be the only intact copy.
        if let file = server.log.floor, file.index >= server.applied { logs.verify(file, of: server) }
        markDirty(server)
    }

    /// Responds to the clients that wait for a snapshot that already exists. If that snapshot is corrupted, the clients
    /// wait for its replacement.
    func snapshotVerified(_ file: SnapshotFile, _ error: StorageError?, of server: HostedServer) {
        guard let floor = server.log.floor, server.snapshotWaiters.contains(where: { $0 <= floor.index }) else {
            return
        }
        guard file == floor else { return logs.verify(floor, of: server) }
        guard error == nil || !server.log.corruptedSnapshots.needsReplacement else { return }
        let failure = error.map {
            FlotillaError(.busy, "the snapshot of \(server.creation.id) can't be read: \($0.message)")
        }
        respond(
            failure.map(ClientResponse.error) ?? .done, to: server.snapshotWaiters.remove { $0.awaited <= floor.index })
    }

    // MARK: Failures

    /// Handles a failed snapshot by scheduling another attempt. If the state machine caused the failure, the waiting
    /// clients receive an error.
    func snapshotFailed(_ cause: SnapshotRetry.Cause, at index: LogIndex, for server: HostedServer) {
        // Only the first of consecutive failures is logged. The overview shows the latest reason.
        if case .machine(let reason) = cause, !server.snapshotRetry.hasMachineFault {
            output.events.append(.snapshotFailed(server.creation.id, reason))
        }
        server.snapshotRetry.recordFailure(cause, at: now)
        takeSnapshotSoon(of: server)
        let message: String
        switch cause {
        case .diskFull: return
        case .unsupported: message = "the state machine of \(server.creation.id) does not support snapshots"
        case .machine(let reason): message = "the snapshot of \(server.creation.id) failed: \(reason)"
        }
        // Fail only the requests that this snapshot would have satisfied. A request for a later index gets its own
        // attempt, because the later state may be encodable.
        let written = server.log.snapshots.newestIndex
        let refused = server.snapshotWaiters.remove { $0.awaited > written && $0.awaited <= index }
        respond(.error(FlotillaError(.unsupported, message)), to: refused)
    }

    /// Decides whether a member whose state machine cannot write snapshots must reject commands. Called once per second.
    ///
    /// Such a log may grow to a quarter of the disk space that is still free. However many clusters are affected, some
    /// space therefore remains for the others.
    func limitUncompactedLog(of server: HostedServer) {
        guard server.snapshotRetry.hasMachineFault else { return }
        let free = server.core.configuration.voters.compactMap { reportedCapacity(of: $0.nodeID)?.disk?.freeBytes }
        server.snapshotRetry.isLogAtLimit = free.min().map { server.log.storedBytes > $0 / 4 } ?? false
    }

    func refusalForUncompactedLog(of server: HostedServer) -> FlotillaError? {
        guard server.snapshotRetry.isLogAtLimit, let fault = server.snapshotRetry.fault else { return nil }
        return FlotillaError(
            .busy,
            "\(server.creation.clusterName) rejects commands, because its log has reached a quarter of the free disk "
                + "space, and its snapshots fail: \(fault)")
    }

    /// Allows another snapshot attempt if the pause after a failure has elapsed. Called once per second.
    func retrySnapshotIfDue(of server: HostedServer) {
        guard server.snapshotRetry.isDue(at: now) else { return }
        server.snapshotRetry.endPause()
        markDirty(server)
    }

    // MARK: Writing

    /// Captures the state machine's state in constant time, and starts a job that writes the state to disk. If a
    /// checkpoint exists at the same index, the checkpoint is promoted to a snapshot instead.
    ///
    /// Does nothing until all applied entries are durable on this node, because the snapshot may reference entries of
    /// the Raft log.
    func takeSnapshot(of server: HostedServer, _ kind: SnapshotKind) {
        let index = server.applied
        let newest = server.log.snapshots.newestIndex
        guard index > newest || index == newest && server.log.corruptedSnapshots.needsReplacement,
            index <= server.core.durableIndex,
            let configuration = server.core.configuration(at: index)
        else { return }
        if kind == .snapshot, let checkpoint = server.log.snapshots.checkpoints.last, checkpoint.index == index {
            startCountingBytes(of: server)
            return logs.promote(checkpoint, of: server)
        }
        guard let frozen = server.freezeState() else {
            let cause: SnapshotRetry.Cause =
                newest == .zero ? .unsupported : .machine(reason: "the state machine's snapshot() returned nil")
            return snapshotFailed(cause, at: index, for: server)
        }
        let sessions = server.machine.sessions
        measureStateAndSnapshot(of: server)
        capacity.states.snapshotBegan(of: server.slot)
        server.wantsCheckpoint = false
        if kind == .snapshot { startCountingBytes(of: server) }
        let metadata = SnapshotMetadata(
            cluster: server.creation.clusterID, index: index, term: server.appliedTerm,
            time: timeApplied(of: server),
            machineVersion: server.machineVersion, machine: server.creation.machine,
            configuration: configuration.configuration, configurationIndex: configuration.index)
        var order = SnapshotOrder(
            metadata: metadata, kind: kind, salt: random.next(), sessions: { sessions.encodedPieces() },
            pieces: frozen.next, live: frozen.liveIndexes)
        order.verified = frozen.verified
        logs.writeSnapshot(order, of: server)
    }

    /// Returns the timestamp of the last applied entry. If that entry is no longer in memory, returns the timestamp of
    /// the last entry in the log, which is never earlier.
    private func timeApplied(of server: HostedServer) -> UInt64 {
        let index = server.applied
        let replayed = server.segmentReads.replay.first { $0.first <= index && index <= $0.last }
        guard let entry = server.table.entry(at: index) ?? replayed?.slice(from: index, through: index) else {
            return server.logClock.newestEntry
        }
        return entry.withUnsafeReadableBytes { bytes in
            bytes.baseAddress.flatMap { EntryHeader.loadTrusted(from: $0) }?.time ?? server.logClock.newestEntry
        }
    }

    /// Promotes the newest checkpoint at or below `releaseCursor` to a snapshot by renaming its file. Returns `false`
    /// if no such checkpoint is newer than the last snapshot.
    private func promoteCheckpoint(of server: HostedServer) -> Bool {
        guard let checkpoint = server.log.snapshots.newestCheckpoint(atOrBelow: server.releaseCursor),
            checkpoint.index > server.log.snapshots.newestIndex
        else { return false }
        logs.promote(checkpoint, of: server)
        return true
    }

    /// Makes the snapshot at `index` the base of the member's Raft log, and responds to the clients that wait for the
    /// snapshot. Called when the snapshot's record is durable in the write-ahead log.
    func floorIsDurable(_ server: HostedServer, _ index: LogIndex) {
        guard let file = logs.raiseFloor(of: server, to: index) else { return }
        if server.distrust == nil { announce(file, of: server) }
        respond(.done, to: server.snapshotWaiters.remove { $0.awaited <= index })
    }

    /// Lets each member delete the files that its newest snapshot replaces, although the write-ahead log has no record
    /// of that snapshot yet. Use this only if the write-ahead log waits for the disk space.
    package func raiseFloorsWithoutRecords() {
        for server in servers where !server.log.work.isInstalling {
            guard let newest = server.log.snapshots.newestSnapshot, newest != server.log.floor else { continue }
            floorIsDurable(server, newest.index)
        }
    }

    /// Takes a snapshot and compacts the log through the applied index, unless a snapshot is being written.
    package func reclaimLog(of server: HostedServer) {
        if !server.log.work.isWritingSnapshot { logs.reclaim(server, through: server.applied) }
    }
}
