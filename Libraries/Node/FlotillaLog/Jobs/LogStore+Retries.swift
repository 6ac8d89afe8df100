import DequeModule
import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// Retries failed compactions, and jobs that failed because the disk was full.
extension LogStore {
    /// Retries the failed jobs whose delay has elapsed. Called periodically with all running and stopped members.
    package func retryFailedJobs(of servers: some Sequence<Server>) {
        if retries.beginCompactions(at: now) {
            for server in servers {
                resumeCompaction(of: server)
                removeObsoleteFiles(of: server)
            }
        }
        guard retries.beginWrites(at: now) else { return }
        retryFinalFlushes()
        for server in servers {
            retryRemovals(of: server)
            removeObsoleteFiles(of: server)
            startWaitingFlush(of: server)
        }
        for file in closedFiles.files {
            for share in file.shares where !isReleasable(share, in: file.sequence) {
                if let server = host.server(share.server) { flush(server, through: share.last) }
            }
        }
    }

    /// Deletes obsolete snapshots and starts any pending compaction, to free disk space. That cleanup may have been
    /// waiting for a flush that failed, or a restart may have interrupted it.
    private func removeObsoleteFiles(of server: Server) {
        if server.log.snapshots.snapshots.count > 1 { removeObsoleteSnapshots(of: server) }
        compactSegmentsIfDue(of: server)
    }

    func removalFailed(_ files: ObsoleteFiles, _ error: StorageError, for server: Server) {
        guard error.isOutOfSpace else { return host.endNode(because: error) }
        server.log.failedRemovals.add(files)
        retries.writeFailed(at: now)
    }

    private func retryRemovals(of server: Server) {
        guard !server.log.failedRemovals.isEmpty else { return }
        let files = server.log.failedRemovals.removeAll()
        if !files.segments.isEmpty {
            start(.removeSegments(files.segments), of: server, .removeFiles(ObsoleteFiles(segments: files.segments)))
        }
        if !files.snapshots.isEmpty {
            start(
                .removeSnapshots(files.snapshots), of: server, .removeFiles(ObsoleteFiles(snapshots: files.snapshots)))
        }
    }
}
