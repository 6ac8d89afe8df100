import FlotillaConsensus
import FlotillaFleet
import FlotillaLog
import FlotillaMachine
import FlotillaStorage
import FlotillaWire

/// What a server does when its segments or its snapshot can't be read.
extension Kernel {
    /// Entries can't be read.
    ///
    /// The read is retried if the file system refuses it, which may pass, or if a compaction has removed the segment:
    /// then another has the entries by now. Damaged entries are fetched from other members.
    func couldNotRead(_ entry: SegmentedEntry, _ error: StorageError, for server: HostedServer) {
        switch error.code {
        case .gone where server.log.segments.lookUp(entry.index)?.number != entry.segment:
            step(server, .entriesFetched)
        case .fileSystem:
            // If the disk refuses this for good, the entries come from other members.
            logs.repair(server, after: error)
            retryReadLater(error, for: server)
        case .corrupt, .gone:
            guard let segment = entry.segment, logs.repair(server, segment: segment) else {
                return haltUnreadable(error, for: server)
            }
            retryReadLater(error, for: server)
        default: haltUnreadable(error, for: server)
        }
    }

    /// - Parameter metadata: that of a snapshot from another member; `nil` for an own one.
    func couldNotRestore(
        _ file: SnapshotFile, _ metadata: SnapshotMetadata?, _ error: StorageError, for server: HostedServer
    ) {
        let told = StorageError(error.code, "snapshot \(file.path): \(error.message)", damages: error.damages)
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
        // The server is never given up for this, however long it lasts: the disks of several members may fail at the
        // same time.
        server.restore.markUnread(file, at: now)
        retryReadLater(told, for: server)
    }

    /// A leader hands over to a member that can read.
    private func retryReadLater(_ error: StorageError, for server: HostedServer) {
        let time = now + .seconds(1)
        server.segmentReads.retryAt = time
        server.counters.failedReads += 1
        nextReadRetry = min(nextReadRetry ?? time, time)
        output.events.append(.readFailed(server.creation.id, reason: error.message))
        handOver(server, because: .cannotServe)
    }

    /// Retries the reads that are due.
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

    /// Halts a server whose files can't be read.
    private func haltUnreadable(_ error: StorageError, for server: HostedServer) {
        guard server.failure == nil else { return }
        let message = error.code == .machine ? error.message : "its files can't be read: \(error)"
        halt(server, MachineFailure(index: server.applied.next, message: message), isLocal: true)
    }
}
