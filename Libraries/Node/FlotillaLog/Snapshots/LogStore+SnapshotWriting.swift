import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// Writes a member's own snapshots and checkpoints. A checkpoint is a snapshot that does not compact the log. The
/// `LogHost` decides when to take a snapshot, and supplies an immutable copy of the state.
extension LogStore {
    /// Starts to write a snapshot or a checkpoint. No other snapshot may be in progress.
    package func writeSnapshot(_ order: SnapshotOrder, of server: Server) {
        let index = order.metadata.index
        precondition(
            index <= host.position(of: server).durable, "snapshot \(index) may need entries that are not durable")
        server.log.work.beginSnapshot()
        start(.snapshot(order), of: server, .snapshot(at: index))
    }

    /// Starts to rename a checkpoint to a snapshot. No other snapshot may be in progress.
    package func promote(_ checkpoint: SnapshotFile, of server: Server) {
        precondition(server.log.snapshots.checkpoints.contains(checkpoint), "\(checkpoint.name) is not a checkpoint")
        server.log.work.beginSnapshot()
        start(.promote(checkpoint), of: server, .snapshot(at: checkpoint.index))
    }

    /// Records a newly written snapshot or checkpoint. For a snapshot, appends a `snapshotFloor` record to the WAL. The
    /// log is compacted only once that record is durable too.
    func snapshotWritten(_ file: SnapshotFile, for server: Server) {
        let log = server.log
        log.work.endSnapshot()
        log.addWritten(file)
        if file.kind == .snapshot {
            log.corruptedSnapshots.snapshotWritten(at: file.index)
            host.append(.snapshotFloor(log.uid, file.index, file.term))
        }
        host.report(.snapshotWritten(file), of: server)
    }

    func snapshotFailed(at index: LogIndex, _ error: StorageError, for server: Server) {
        server.log.work.endSnapshot()
        if error.code != .machine {
            guard error.isOutOfSpace else { return host.endNode(because: error) }
            retries.writeFailed(at: now)
        }
        host.report(.snapshotFailed(at: index, error), of: server)
    }

    /// Starts to read a snapshot and check its checksums, unless a check is already running for the member. A corrupted
    /// snapshot is replaced.
    package func verify(_ file: SnapshotFile, of server: Server) {
        guard !server.log.corruptedSnapshots.isVerifying else { return }
        server.log.corruptedSnapshots.isVerifying = true
        start(.verify(file), of: server, .verifySnapshot(file))
    }

    func verificationEnded(of file: SnapshotFile, _ error: StorageError?, for server: Server) {
        server.log.corruptedSnapshots.isVerifying = false
        if let error { repair(server, after: error) }
        host.report(.snapshotVerified(file, error), of: server)
    }

    /// Requests a new snapshot to replace an unreadable snapshot. Members that were receiving the unreadable snapshot
    /// are offered the replacement.
    ///
    /// - Returns: `false` if `name` is not a snapshot of this member.
    @discardableResult
    func replaceSnapshot(named name: String, of server: Server, after error: StorageError) -> Bool {
        let log = server.log
        guard let file = log.snapshots.snapshots.first(where: { $0.name == name }) else { return false }
        for member in log.outgoing.members(where: { $0.file == file }) { log.outgoing.restart(member, at: now) }
        if log.corruptedSnapshots.record(file, of: log.snapshots, isCorrupt: error.code == .corrupt, at: now) {
            host.wake(server)
        }
        return true
    }
}
