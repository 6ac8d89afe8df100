import FlotillaConsensus
import FlotillaLog
import FlotillaMachine
import FlotillaStorage
import FlotillaWire

/// Handles failures to read a member's segments or snapshot.
extension Engine {
    /// Handles a failure to read log entries from a segment.
    ///
    /// The read is retried after a file system error, which may be temporary, and after a compaction has moved the
    /// entries to another segment. Corrupted entries are fetched from other members.
    func couldNotRead(_ entry: SegmentedEntry, _ error: StorageError, for server: HostedServer) {
        switch error.code {
        case .gone where server.log.segments.lookUp(entry.index)?.number != entry.segment:
            step(server, .entriesFetched)
        case .fileSystem:
            // Also start fetching the entries from other members, in case the file system error is permanent.
            logs.repair(server, after: error)
            retryReadLater(error, for: server)
        case .corrupt, .gone:
            guard let segment = entry.segment, logs.repair(server, segment: segment) else {
                return haltUnreadable(error, for: server)
            }
            retryReadLater(error, for: server)
        default: haltUnreadable(error, for: server)
        }
        // An uncommitted entry cannot be repaired, and no follower that lacks the entry can catch up for a transfer.
        // Only a leader with a shorter log can then commit again.
        if entry.index > server.core.commitIndex, server.handover.isExhausted(.cannotServe) { resign(server) }
    }

    /// Handles a failure to restore the state machine from a snapshot. A file system error is retried, and any other
    /// error halts the member.
    ///
    /// - Parameter metadata: The metadata of a snapshot that was received from another member, or `nil` for the
    ///   member's own snapshot.
    func couldNotRestore(
        _ file: SnapshotFile, _ metadata: SnapshotMetadata?, _ error: StorageError, for server: HostedServer
    ) {
        let told = StorageError(error.code, "snapshot \(file.path): \(error.message)", corruptions: error.corruptions)
        guard error.code == .fileSystem else {
            if error.code == .corrupt { requestReplacement(of: server, because: told.message) }
            haltUnreadable(told, for: server)
            if let failure = server.failure { haltWithoutMachine(server, file, metadata, because: failure) }
            return
        }
        if let metadata {
            guard installUnread(file, metadata, for: server) else {
                logs.repair(server, after: error)
                return
            }
        }
        // Retry indefinitely instead of replacing the member, because the disks of several members may be failing at
        // the same time.
        server.restore.markUnread(file, at: now)
        retryReadLater(told, for: server)
    }

    /// Schedules a retry of a failed read in one second. If the member is leader, it also tries to transfer leadership
    /// to another member.
    private func retryReadLater(_ error: StorageError, for server: HostedServer) {
        let time = now + .seconds(1)
        server.segmentReads.retryAt = time
        server.counters.failedReads += 1
        nextReadRetry = min(nextReadRetry ?? time, time)
        output.events.append(.readFailed(server.creation.id, reason: error.message))
        handOver(server, because: .cannotServe)
    }

    /// Retries the failed reads of segments and snapshots whose retry time has arrived.
    func retryReads() {
        guard let time = nextReadRetry, time <= now else { return }
        nextReadRetry = nil
        for server in servers {
            guard let time = server.segmentReads.retryAt else { continue }
            guard time <= now else {
                nextReadRetry = min(nextReadRetry ?? time, time)
                continue
            }
            server.segmentReads.retryAt = nil
            if let file = server.restore.removeUnreadFile() {
                restoreMachine(of: server, from: file, nil)
            }
            step(server, .entriesFetched)
        }
    }

    /// Halts a member whose files cannot be read.
    private func haltUnreadable(_ error: StorageError, for server: HostedServer) {
        guard server.failure == nil else { return }
        let message = error.code == .machine ? error.message : "its files can't be read: \(error)"
        halt(server, MachineFailure(index: server.applied.next, message: message), isLocal: true)
    }
}
