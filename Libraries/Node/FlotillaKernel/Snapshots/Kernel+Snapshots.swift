import FlotillaConsensus
import FlotillaLog
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Takes snapshots and checkpoints of the machines of this node.
extension Kernel {
    // MARK: When

    /// Takes a snapshot if one is due: enough bytes were applied since the last, the machine has released enough of the
    /// log, or a client waits for one.
    func takeSnapshotIfDue(of server: HostedServer) {
        if server.isPlain, server.bytesSinceSnapshot < server.snapshotDistance { return }
        guard !server.log.work.isWritingSnapshot, server.hasMachine, server.failure == nil, server.ending == nil,
            server.applied != server.core.endIndex
        else { return }
        // If a written snapshot covers what a client waits for, it gets its response when the record of that snapshot
        // is durable. No other snapshot is needed.
        let newest = server.log.snapshots.newestIndex
        let isRequested = server.snapshotWaiters.contains { $0 > newest }
        guard server.snapshotRetry.allowsAttempt(isRequested: isRequested) else { return }
        if bytesToSnapshot(of: server) <= 0 || server.log.damagedSnapshots.needsReplacement {
            takeSnapshot(of: server, .snapshot)
        } else if isCursorFarEnough(server) {
            if !promoteCheckpoint(of: server) { takeSnapshot(of: server, .snapshot) }
        } else if isRequested {
            takeSnapshot(of: server, .snapshot)
        } else if server.wantsCheckpoint, isFarFromCheckpoint(server) {
            takeSnapshot(of: server, .checkpoint)
        }
    }

    /// Whether a snapshot or a checkpoint may become due for another reason than the bytes that are applied.
    func isSnapshotWanted(of server: HostedServer) -> Bool {
        server.log.damagedSnapshots.needsReplacement || isCursorFarEnough(server) || !server.snapshotWaiters.isEmpty
            || server.wantsCheckpoint
    }

    /// How many more bytes a server applies until its next snapshot.
    func bytesToSnapshot(of server: HostedServer) -> Int {
        snapshotDistance(of: server) - server.bytesSinceSnapshot
    }

    /// The bytes from one snapshot to the next: at least as many as the last snapshot has, so that snapshots never cost
    /// more than the log.
    func snapshotDistance(of server: HostedServer) -> Int {
        max(server.log.policy.snapshotBytes, Int(clamping: server.log.snapshots.newestBytes))
    }

    /// Counts the bytes until the next snapshot, from a random value on, so that members don't take theirs at the same
    /// time.
    func startCountingBytes(of server: HostedServer) {
        server.bytesSinceSnapshot = Int(random.next() % UInt64(max(1, snapshotDistance(of: server) / 4)))
    }

    /// Makes a snapshot due, however few bytes were applied since the last.
    func takeSnapshotSoon(of server: HostedServer) {
        server.bytesSinceSnapshot += max(0, bytesToSnapshot(of: server))
        markDirty(server)
    }

    private func isCursorFarEnough(_ server: HostedServer) -> Bool {
        let last = server.log.snapshots.newestIndex
        return server.releaseCursor >= last + server.log.policy.snapshotInterval
    }

    /// Checkpoints keep a distance, because each contains the whole state and a machine may ask for one with every
    /// command.
    private func isFarFromCheckpoint(_ server: HostedServer) -> Bool {
        let snapshots = server.log.snapshots
        let last = max(snapshots.newestIndex, snapshots.checkpoints.last?.index ?? .zero)
        return server.applied >= last + server.log.policy.checkpointInterval
    }

    // MARK: Clients that wait for a snapshot

    /// A client wants a snapshot now.
    func takeSnapshot(of server: HostedServer, for ticket: RequestTicket) {
        if let failure = server.failure { return respond(.error(halted(server, failure)), to: ticket) }
        guard server.applied > server.log.floorIndex else { return respond(.done, to: ticket) }
        wait(ticket, for: server.applied, in: &server.snapshotWaiters)
        markDirty(server)
    }

    // MARK: Failures

    /// Schedules another attempt, and tells the waiting clients if the state machine is the cause.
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
        // A request for a later state gets its own attempt, because that state may be valid.
        let written = server.log.snapshots.newestIndex
        let refused = server.snapshotWaiters.remove { $0.awaited > written && $0.awaited <= index }
        respond(.error(FlotillaError(.unsupported, message)), to: refused)
    }

    /// Called once a second.
    func retrySnapshotIfDue(of server: HostedServer) {
        guard server.snapshotRetry.isDue(at: now) else { return }
        server.snapshotRetry.endPause()
        markDirty(server)
    }

    // MARK: How

    /// Freezes the machine, which takes the same time for any size of state, and starts to write it. If there is a
    /// checkpoint at the same index, that becomes the snapshot.
    ///
    /// All applied entries must be durable here, since the snapshot may need entries of the log.
    private func takeSnapshot(of server: HostedServer, _ kind: SnapshotKind) {
        let index = server.applied
        let newest = server.log.snapshots.newestIndex
        guard index > newest || index == newest && server.log.damagedSnapshots.needsReplacement,
            index <= server.core.durableIndex,
            let configuration = server.core.configuration(at: index)
        else { return }
        if kind == .snapshot, let checkpoint = server.log.snapshots.checkpoints.last, checkpoint.index == index {
            startCountingBytes(of: server)
            return logs.promote(checkpoint, of: server)
        }
        guard let frozen = server.machine.freeze() else {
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
        let order = SnapshotOrder(
            metadata: metadata, kind: kind, salt: random.next(), sessions: { sessions.encodedPieces() },
            pieces: frozen.next, live: frozen.liveIndexes)
        logs.writeSnapshot(order, of: server)
    }

    /// The time of the last entry that was applied. If it is not in memory any more, the time of the last entry of the
    /// log, which is no earlier.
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

    /// Makes the newest checkpoint that the release cursor has passed a snapshot. Its file only gets another name.
    private func promoteCheckpoint(of server: HostedServer) -> Bool {
        guard let checkpoint = server.log.snapshots.newestCheckpoint(atOrBelow: server.releaseCursor),
            checkpoint.index > server.log.snapshots.newestIndex
        else { return false }
        logs.promote(checkpoint, of: server)
        return true
    }

    /// Called when the record of a snapshot is durable in the write-ahead log.
    func floorIsDurable(_ server: HostedServer, _ index: LogIndex) {
        guard let file = logs.raiseFloor(of: server, to: index) else { return }
        announce(file, of: server)
        respond(.done, to: server.snapshotWaiters.remove { $0.awaited <= index })
    }
}
