import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire

/// Replaces the state and the log of a server by a snapshot from another member or a client.
extension Kernel {
    /// Starts to install a snapshot that was received completely, as soon as no other job changes the server's files
    /// and its term is durable in the write-ahead log: no entry may be newer than the durable term.
    func installIfWhole(_ server: HostedServer) {
        guard let incoming = server.storage.incoming, incoming.isWhole, !server.storage.isWritingSegments,
            !server.storage.isWritingSnapshot, !server.storage.isRestoring,
            server.core.durableTerm >= incoming.name.term
        else { return }
        guard incoming.name.index > server.core.commitIndex else {
            return abandonTransfer(of: server)
        }
        server.storage.isWritingSegments = true
        server.storage.isWritingSnapshot = true
        server.storage.truncatedFrom = nil
        start(.commit(incoming.name), of: server.uid, .commit(incoming.name))
    }

    /// The received snapshot and its live entries are durable. Now the machine is restored from it.
    ///
    /// Until the log is replaced too, no entry of the old log may be written into a segment. Such a segment would count
    /// as newer than those of the snapshot, and hide them.
    func committed(
        _ name: SnapshotName, _ file: SnapshotFile, _ metadata: SnapshotMetadata, _ segments: [Segment],
        for server: HostedServer
    ) {
        server.storage.installWaiter = server.storage.incoming?.uploader
        server.storage.incoming = nil
        server.storage.receivesFrom = nil
        server.storage.isInstalling = true
        // An older snapshot that could not be read is not needed any more.
        server.storage.unreadSnapshot = nil
        server.storage.unreadSince = nil
        server.storage.isUnreadInstalled = false
        server.storage.snapshots.insert(file)
        for segment in segments { _ = server.storage.segments.add(segment) }
        restoreMachine(of: server, from: file, metadata)
    }

    /// Continues from the snapshot with the restored machine.
    func install(
        _ machine: HostedMachine, _ file: SnapshotFile, _ metadata: SnapshotMetadata, for server: HostedServer
    ) {
        server.storage.isInstalling = false
        server.storage.isWritingSnapshot = false
        server.storage.flushed = max(server.storage.flushed, file.index)
        if file.index >= server.applied { server.storage.snapshotRetry.reset() }
        if file.index > server.applied {
            let old = server.machine
            setMachine(machine, of: server)
            server.applied = file.index
            server.appliedTerm = file.term
            server.machineVersion = metadata.machineVersion
            if server.failure == nil, server.hasMachine { notifyInstalled(server, replacing: old) }
            if metadata.time > server.logClock.newestEntry { server.logClock.follow(metadata.time, at: now) }
            startCountingBytes(of: server)
            server.storage.replay = []
        }
        server.counters.snapshotsInstalled += 1
        rejectCoveredCommands(of: server, through: file.index)
        step(
            server,
            .snapshotInstalled(
                index: file.index, term: file.term,
                configuration: (metadata.configurationIndex, metadata.configuration)))
        refreshMembers(of: server)
        output.records.append(.snapshotFloor(server.uid, file.index, file.term))
        releaseMemory(of: server)
        server.storage.isWritingSegments = false
        if let uploader = server.storage.installWaiter {
            server.storage.installWaiter = nil
            respond(.archive(.restored(next: nil)), to: uploader)
        }
    }

    /// Rejects the commands that the snapshot covers: this server does not apply them, so it never has their replies.
    private func rejectCoveredCommands(of server: HostedServer, through index: LogIndex) {
        let unknown = FlotillaError(
            .outcomeUnknown, "\(server.creation.id) has caught up from a snapshot: the command's outcome is not known")
        reject(server.pending.takeAll(through: index), by: server, unknown)
    }

    /// Replaces the whole log by a snapshot that is durable.
    func resetLog(of server: HostedServer, after index: LogIndex) {
        seal(server)
        displace(server.pending.takePlaces(from: index.next), of: server)
        memoryBytes -= server.table.byteCount
        server.table.reset(after: index)
        // No segment may show entries of the old log, neither before the snapshot's last entry nor behind it.
        server.storage.segments.truncate(from: LogIndex(1))
        server.storage.flushed = index
        server.storage.truncatedFrom = min(server.storage.truncatedFrom ?? index.next, index.next)
        server.storage.fetched = []
        server.restart.lastIndex = min(server.restart.lastIndex, index)
        output.records.append(.truncated(server.uid, from: index.next))
        closedFiles.truncate(server.uid, from: index.next)
        clusterEndTruncated(of: server)
        refreshMembers(of: server)
    }
}
