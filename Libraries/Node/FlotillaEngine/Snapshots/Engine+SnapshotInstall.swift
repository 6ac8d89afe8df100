import FlotillaConsensus
import FlotillaLog
import FlotillaMachine
import FlotillaStorage
import FlotillaWire

/// Replaces a member's state and Raft log with a snapshot from another member or from a client.
extension Engine {
    /// Informs the state machine and the uploading client about a snapshot that `LogStore` receives.
    func handle(_ event: TransferEvent, of server: HostedServer) {
        switch event {
        case .started(let name, let replaced):
            if let replaced {
                let reason = "\(server.creation.id) receives snapshot \(name) instead of \(replaced)"
                answerUploader(of: server, .error(FlotillaError(.busy, reason)))
            }
            trackTimeouts(of: server)
            queueRole(.receivingSnapshot, of: server)
        case .chunkWritten(let next): answerUploader(of: server, .archive(.restored(next: next)))
        case .committed(let file, let metadata):
            server.restore.forgetUnread()
            restoreMachine(of: server, from: file, metadata)
        case .failed(let failure):
            if server.core.role == .follower { queueRole(.follower, of: server) }
            answerUploader(of: server, .error(FlotillaError(failure, of: server.creation.id)))
        }
    }

    /// Installs a received snapshot whose file is complete, and makes `machine`, which was restored from the snapshot,
    /// the member's state machine.
    func install(_ machine: HostedMachine, _ file: SnapshotFile, _ metadata: SnapshotMetadata, for server: HostedServer)
    {
        logs.install(file, for: server) { replaceState(of: server, with: machine, file, metadata) }
        answerUploader(of: server, .archive(.restored(next: nil)))
    }

    private func replaceState(
        of server: HostedServer, with machine: HostedMachine, _ file: SnapshotFile, _ metadata: SnapshotMetadata
    ) {
        if file.index >= server.applied { server.snapshotRetry.reset() }
        if file.index > server.applied {
            let old = server.machine
            setMachine(machine, of: server)
            server.applied = file.index
            server.appliedTerm = file.term
            server.machineVersion = metadata.machineVersion
            if server.failure == nil, server.hasMachine { notifyInstalled(server, replacing: old) }
            if metadata.time > server.logClock.newestEntry { server.logClock.follow(metadata.time, at: now) }
            startCountingBytes(of: server)
            server.segmentReads.releaseReplay()
        }
        server.counters.snapshotsInstalled += 1
        rejectCoveredCommands(of: server, through: file.index)
        step(
            server,
            .snapshotInstalled(
                index: file.index, term: file.term,
                configuration: (metadata.configurationIndex, metadata.configuration)))
        refreshMembers(of: server)
    }

    /// Fails the pending commands that the snapshot covers with an unknown outcome. This member never applies those
    /// commands, so it cannot produce their replies.
    private func rejectCoveredCommands(of server: HostedServer, through index: LogIndex) {
        let unknown = FlotillaError(
            .outcomeUnknown, "\(server.creation.id) has caught up from a snapshot: the command's outcome is not known")
        reject(server.pending.drain(through: index), by: server, unknown)
    }

    /// Discards the member's whole Raft log, so that the log continues after a durable snapshot at `index`.
    func resetLog(of server: HostedServer, after index: LogIndex) {
        seal(server)
        displace(server.pending.drainWithIndexes(from: index.next), of: server)
        entryMemory.update(server.table) { $0.reset(after: index) }
        logs.reset(server, after: index)
        server.segmentReads.releaseFetched()
        server.restart.lastIndex = min(server.restart.lastIndex, index)
        delegate.clusterEndTruncated(of: server)
        refreshMembers(of: server)
    }
}

extension FlotillaError {
    fileprivate init(_ failure: TransferFailure, of server: ServerID) {
        switch failure {
        case .abandoned:
            self = FlotillaError(.timeout, "the snapshot transfer was abandoned: its chunks arrived too slowly")
        case .notWritten(let name, let error):
            let reason = "snapshot \(name) of \(server) can't be installed: \(error.message)"
            self = FlotillaError(error.cause?.isOutOfSpace == true ? .busy : .internalError, reason)
        case .cancelled(let error): self = error
        }
    }
}
