import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// Saves the log entries of a member that is being quarantined, that is, put into the `lost` state.
///
/// The entries may exist on no other member, and recovery ignores the WAL entries of a lost member. The WAL therefore
/// keeps its files, and does not record the member as lost, until a final flush to segments has succeeded.
extension LogStore {
    /// Closes a member's log and starts a final flush of its remaining entries to segments. The host must quarantine
    /// the member immediately afterwards.
    ///
    /// - Returns: Whether a flush has started. If so, the store appends the `serverLost` record after the flush.
    package func startFinalFlush(of server: Server, because error: FlotillaError) -> Bool {
        precondition(!server.log.work.isWritingSegments, "the final flush must wait for the running job")
        close(server, because: error)
        flush(server, through: host.position(of: server).last)
        guard server.log.work.isWritingSegments else { return false }
        closedFiles.hold(for: server.log.uid)
        return true
    }

    func finalFlushEnded(_ order: FlushOrder, of uid: ServerUID, _ result: Result<StorageOutcome.Value, StorageError>) {
        guard closedFiles.isHeld(for: uid) else { return }
        // An operator may have deleted the member during the flush, in which case the result no longer matters.
        let exists = host.quarantinedServer(uid) != nil
        if case .failure(let error) = result, exists {
            guard error.isOutOfSpace else { return host.endNode(because: error) }
            closedFiles.flushFailed(order, of: uid)
            return retries.writeFailed(at: now)
        }
        closedFiles.endHold(for: uid)
        if exists { host.append(.serverLost(uid)) }
        releaseLogFiles()
    }

    func retryFinalFlushes() {
        for (uid, var order) in closedFiles.removeFailedFlushes() {
            guard host.quarantinedServer(uid) != nil else {
                closedFiles.endHold(for: uid)
                continue
            }
            // The segment numbers of a failed job must not be reused.
            order.number += ServerLog.segmentNumbersPerJob
            host.start(.flush(order), for: uid, as: LogJob(purpose: .flush(order, through: .zero)))
        }
    }
}
