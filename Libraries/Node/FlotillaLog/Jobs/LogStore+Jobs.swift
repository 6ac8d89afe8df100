import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// Starts background jobs, and dispatches their results.
///
/// A job that runs out of disk space is retried later. If a write fails for any other reason, the node terminates, as
/// it does when a write to the WAL fails. An unreadable file affects only the member that owns the file.
extension LogStore {
    func start(_ work: StorageJob.Work, of server: Server, _ purpose: LogJob.Purpose) {
        host.start(work, for: server.log.uid, as: LogJob(purpose: purpose))
    }

    /// Handles the result of a background job. The job's member may have been stopped or removed in the meantime. The
    /// host never reuses the ID of a removed member.
    package func jobEnded(_ job: LogJob, of uid: ServerUID, _ result: Result<StorageOutcome.Value, StorageError>) {
        guard let server = host.server(uid) else {
            if case .flush(let order, _) = job.purpose { finalFlushEnded(order, of: uid, result) }
            return
        }
        switch result {
        case .success(let value): jobSucceeded(job.purpose, value, for: server)
        case .failure(let error): jobFailed(job.purpose, error, for: server)
        }
        startWaitingJobs(of: server)
        host.wake(server)
    }

    /// Starts the work that was waiting for another job or for a snapshot transfer, most urgent first. Each step does
    /// nothing if its work is not due or is still blocked.
    package func startWaitingJobs(of server: Server) {
        guard !host.position(of: server).isDeleted else { return }
        removeObsoleteSnapshots(of: server)
        commitIncomingSnapshot(of: server)
        resumeRepair(of: server)
        releaseLogFiles()
        // Start no flush while a retry after a full disk is pending. Otherwise a failed flush would be repeated in a
        // tight loop.
        if retries.writes == nil {
            startWaitingFlush(of: server)
            continueEmptyingOldestFile(with: server)
            releaseLogFiles()
        }
        compactSegmentsIfDue(of: server)
    }

    private func jobSucceeded(_ purpose: LogJob.Purpose, _ value: StorageOutcome.Value, for server: Server) {
        switch (purpose, value) {
        case (.flush(_, let last), .flushed(let segments, let unread)):
            flushSucceeded(segments, through: last, snapshotError: unread, for: server)
        case (.snapshot, .snapshot(let file)): snapshotWritten(file, for: server)
        case (.compact, .compacted(let outcome)): compactionEnded(outcome, for: server)
        case (.repair, .examined(let missing)): examinationEnded(missing: missing, for: server)
        case (.repair, .repaired(let segment)): segmentRepaired(segment, for: server)
        case (.repair, .filled(let segments)): gapsFilled(segments, for: server)
        case (.removeSegments(_, let job), .done): server.log.work.end(job)
        case (.readChunk(let request, let node, let segments), .part(let content)):
            chunkRead(content, from: segments, of: server, answering: request, to: node)
        case (.writeChunk(let transfer), .progress(let next)): chunkWritten(of: transfer, next: next, for: server)
        case (.commit, .committed(let file, let metadata, let segments)):
            snapshotCommitted(file, metadata, segments, for: server)
        case (.verifySnapshot(let file), _): verificationEnded(of: file, nil, for: server)
        case (.removeFiles, _), (.removePartialSnapshot, _): break
        default: preconditionFailure("the storage worker returned the result of a different kind of job")
        }
    }

    private func jobFailed(_ purpose: LogJob.Purpose, _ error: StorageError, for server: Server) {
        switch purpose {
        case .flush: flushFailed(error, for: server)
        case .snapshot(let index): snapshotFailed(at: index, error, for: server)
        case .compact: compactionEnded(CompactionOutcome(failure: error), for: server)
        case .repair: repairFailed(error, for: server)
        case .removeSegments(let numbers, let job):
            removalFailed(ObsoleteFiles(segments: numbers), error, for: server)
            server.log.work.end(job)
        case .removeFiles(let files): removalFailed(files, error, for: server)
        case .verifySnapshot(let file): verificationEnded(of: file, error, for: server)
        case .readChunk(let request, let node, _): chunkFailed(error, of: server, answering: request, to: node)
        case .writeChunk(let transfer): transferJobFailed(of: transfer, error, for: server)
        case .commit(let transfer):
            server.log.work.end(.commit)
            transferJobFailed(of: transfer, error, for: server)
        case .removePartialSnapshot: endNodeIfDiskFailed(error)
        }
    }

    func endNodeIfDiskFailed(_ error: StorageError) {
        if error.code == .fileSystem, !error.isOutOfSpace { host.endNode(because: error) }
    }
}
