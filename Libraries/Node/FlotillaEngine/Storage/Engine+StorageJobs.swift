import FlotillaConsensus
import FlotillaLog
import FlotillaMachine
import FlotillaStorage
import FlotillaWire

/// Starts background jobs on the members' files, and handles the results of the jobs.
extension Engine {
    /// Adds a background job for the member `uid` to `output`.
    ///
    /// - Parameter pending: Describes how the engine handles the job's result.
    func start(_ work: StorageJob.Work, of uid: ServerUID, _ pending: PendingJob) {
        jobNumber += 1
        jobs[jobNumber] = (uid, pending)
        if pending.isForClient, let server = servers[uid] { answerBudget.chargeRead(jobNumber, to: server.flow) }
        let server = servers[runningOrStopped: uid]
        var job = StorageJob(number: jobNumber, server: uid, work: work, limits: server?.log.policy.segmentLimits)
        job.isOfApplication = server?.mayTrap ?? false
        output.jobs.append(job)
    }

    /// Tells the engine the outcome of a job from `output.jobs`.
    package func jobEnded(_ outcome: StorageOutcome) {
        if workers.count > 0, holdIfRestoreOfLentMachine(outcome) { return }
        guard answerBudget.isCharged(outcome.number), let server = servers[outcome.server] else {
            return finishJob(outcome)
        }
        // Building responses from the data that was read uses the member's share of event loop time, so the work may
        // have to wait.
        guard mayRun(needing: .nothing, in: server.flow, on: nil) else {
            return queueWork(needing: .nothing, in: server.flow, on: nil) { [unowned self] in
                finishJob(outcome)
                return true
            } refuse: { [answerBudget] _ in
                // The member is being stopped or removed. Only release the memory here, because `cancelJobs` responds
                // to the clients.
                answerBudget.releaseRead(outcome.number)
            }
        }
        let began = stopwatch()
        finishJob(outcome)
        endStep(of: server, since: began)
    }

    private func finishJob(_ outcome: StorageOutcome) {
        answerBudget.releaseRead(outcome.number)
        guard let pending = jobs.removeValue(forKey: outcome.number)?.work else { return }
        if case .ofDelegate(let finish) = pending { finish(outcome.result) }
        if case .distrusted = pending { distrustedSaved(outcome.result) }
        if case .failure(let error) = outcome.result { noteFullDisk(error, for: outcome.server) }
        if case .log(let job) = pending { return logs.jobEnded(job, of: outcome.server, outcome.result) }
        guard let server = servers[runningOrStopped: outcome.server] else { return }
        do throws(StorageError) {
            try jobSucceeded(pending, try outcome.result.get(), for: server)
        } catch {
            jobFailed(pending, error, for: server)
        }
        logs.startWaitingJobs(of: server)
        markDirty(server)
    }

    private func jobSucceeded(
        _ pending: PendingJob, _ value: StorageOutcome.Value, for server: HostedServer
    ) throws(StorageError) {
        switch (pending, value) {
        case (.fetch, .read(let regions)): fetched(regions, for: server)
        case (.replay, .read(let regions)):
            server.segmentReads.endReplay(regions)
            server.counters.entriesFetched += UInt64(regions.reduce(0) { $0 + $1.count })
        case (.lookUp(let reads, let wanted), .lookedUp(let entries)):
            lookedUp(entries, of: wanted, for: reads, of: server)
        case (.sumUp(let digest), .summedUp(let checksum, let bytes)):
            shareStateChecksum(digest, checksum, bytes: bytes, of: server)
        case (.restore(let restorer, let file, let metadata, let claim), .restored(let version, let declared, let copy)):
            claim?.release()
            guard server.restore.file == file else { break }
            if copy == nil, try keepIfFieldsAreLost(by: restorer, declared: declared, file, metadata, for: server) {
                break
            }
            try restored(restorer, of: version, from: file, metadata, copy: copy, for: server)
        case (.sendEntries(let request, let node), .lookedUp(let entries)):
            sendEntries(entries, answering: request, to: node)
        case (.archiveChunk(let name, let source, let ticket), .part(let content)):
            chunkRead(content, of: name, from: source, of: server, to: ticket)
        case (.archiveLog(let index, let ticket), .read(let regions)):
            answer(regions, from: index, of: server, to: ticket)
        default: break
        }
    }

    /// Handles a failed background job. An unreadable file affects only the member that owns the file.
    private func jobFailed(_ pending: PendingJob, _ error: StorageError, for server: HostedServer) {
        switch pending {
        case .sendEntries(let request, let node): sendEntries([], answering: request, to: node)
        case .fetch(let entry):
            server.segmentReads.endFetch(nil, in: server.core.logEpoch)
            couldNotRead(entry, error, for: server)
        case .replay(let entry):
            server.segmentReads.endReplay(nil)
            couldNotRead(entry, error, for: server)
        case .lookUp(let reads, _): couldNotLookUp(reads, error, of: server)
        case .restore(_, let file, let metadata, let claim):
            guard server.restore.file == file else { break }
            server.restore.fail()
            checkFitnessToLead(of: server)
            if let bytes = claim?.lackingBytes {
                if delegate.endRestore(of: server, needing: bytes) { break }
                haltForMemory(server, needing: bytes)
            }
            couldNotRestore(file, metadata, error, for: server)
        case .archiveChunk(_, _, let ticket), .archiveLog(_, let ticket):
            // The client keeps what it has read, and repeats the request while a segment is being repaired.
            let isTemporary = logs.repair(server, after: error) && server.log.isRepairing || error.code == .gone
            let reason = "it can't be read on \(identity.name): \(error.message)"
            respond(.error(FlotillaError(isTemporary ? .busy : .internalError, reason)), to: ticket)
        // Ignore a failed state checksum. If the state machine cannot be encoded, the next snapshot reports the error.
        case .sumUp: server.comparison.isSumming = false
        case .log, .distrusted, .ofDelegate: break
        }
    }

    /// Retries failed compactions, and the snapshots and other writes that found the disk full.
    func retryWrites() {
        if let time = logs.nextWriteRetry, time <= now {
            for server in servers where server.snapshotRetry.waitsForDiskSpace {
                server.snapshotRetry.endPause()
                markDirty(server)
            }
        }
        logs.retryFailedJobs(of: servers)
    }

    /// Handles a job that failed for lack of disk space, and ignores other errors. Schedules the removal of the
    /// retained files of deleted members, and logs the full disk at most once per minute.
    func noteFullDisk(_ error: StorageError, for server: ServerUID) {
        guard error.cause?.isOutOfSpace == true else { return }
        hasSpaceFailure = true
        capacity.spaceFailures.note(server, at: now)
        guard !isDataDiskFull else { return }
        dataDiskFullAt = now
        output.events.append(.dataDiskFull(reason: error.message))
    }

    /// Whether the node has reported within the last minute that a job ran out of disk space.
    package var isDataDiskFull: Bool { dataDiskFullAt.map { now < $0 + .seconds(60) } ?? false }

    /// Asks the engine's owner to terminate the node, because the disk is unreliable.
    package func endNode(because error: StorageError) {
        if output.failure == nil { output.failure = error }
    }

    /// Starts a job for the delegate, and passes the result to `finish` in a later turn.
    package func startJob(
        _ work: StorageJob.Work, of uid: ServerUID = .none,
        finish: @escaping (Result<StorageOutcome.Value, StorageError>) -> Void
    ) {
        start(work, of: uid, .ofDelegate(finish))
    }

    /// Returns whether a write has failed for lack of disk space since the last call.
    package func takeSpaceFailure() -> Bool { exchange(&hasSpaceFailure, with: false) }

    /// Returns whether a job on the member's files is running that cannot be cancelled, because the member must process
    /// the job's result.
    package func hasUncancellableJob(_ server: HostedServer) -> Bool {
        jobs.values.contains { job in
            guard job.server == server.uid else { return false }
            switch job.work {
            case .log(let work): return work.blocksStopping
            case .restore(_, _, let metadata, _): return metadata != nil
            default: return false
            }
        }
    }

    /// Discards the results of the running read jobs of `server`, and fails the requests that wait for those jobs.
    /// Write jobs continue. Called when the member is stopped or removed from this node.
    package func cancelJobs(of server: HostedServer, _ error: FlotillaError) {
        abandonMachineJob(of: server)
        for number in jobs.keys.sorted() {
            guard let job = jobs[number], job.server == server.uid else { continue }
            if server.mayTrap { output.abandonedJobs.append(number) }
            switch job.work {
            case .fetch, .replay, .restore: jobs[number] = nil
            case .lookUp(let reads, _):
                for read in reads { refuse(read, of: server, error.message, error.code) }
                jobs[number] = nil
            case .archiveChunk(_, _, let ticket), .archiveLog(_, let ticket):
                respond(.error(error), to: ticket)
                jobs[number] = nil
            default: break
            }
        }
    }
}
