import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire

/// Jobs that work on the files of servers in the background.
extension Kernel {
    /// - Parameter pending: what the kernel does with the outcome.
    func start(_ work: StorageJob.Work, of uid: ServerUID, _ pending: PendingJob) {
        jobNumber += 1
        jobs[jobNumber] = (uid, pending)
        if pending.isForClient, let server = servers[uid] { answerRoom.chargeRead(jobNumber, to: server.flow) }
        let limits = servers[uid]?.storagePolicy.segmentLimits
        output.jobs.append(StorageJob(number: jobNumber, server: uid, work: work, limits: limits))
    }

    /// Tells the kernel the outcome of a job from `output.jobs`.
    package func jobEnded(_ outcome: StorageOutcome) {
        guard answerRoom.isCharged(outcome.number), let server = servers[outcome.server] else {
            return finishJob(outcome)
        }
        // Making answers from what was read is a step of the server.
        guard mayRun(needing: .nothing, in: server.flow, on: nil) else {
            return queueWork(needing: .nothing, in: server.flow, on: nil) { [unowned self] in
                finishJob(outcome)
                return true
            } refuse: { [answerRoom] _ in
                // The server leaves the tables, and `cancelJobs` answers the clients.
                answerRoom.releaseRead(outcome.number)
            }
        }
        let began = stopwatch()
        finishJob(outcome)
        endStep(of: server, since: began)
    }

    private func finishJob(_ outcome: StorageOutcome) {
        answerRoom.releaseRead(outcome.number)
        guard let pending = jobs.removeValue(forKey: outcome.number)?.work else { return }
        if case .success(.removed(let server, let fate)) = outcome.result { reportDiscarded(server, fate) }
        if case .removal = pending { removalEnded(of: outcome.server, outcome.result) }
        if case .approvals = pending { approvalsSaved(outcome.result) }
        if case .roster = pending { rosterSaved(outcome.result) }
        if case .directoryMark(let level) = pending { directoryMarked(level, outcome.result) }
        if case .failure(let error) = outcome.result { noteFullDisk(error, for: outcome.server) }
        guard let server = hosted(outcome.server) else {
            if case .flush(let order, _) = pending { lastFlushEnded(order, of: outcome.server, outcome.result) }
            return
        }
        do throws(StorageError) {
            try take(try outcome.result.get(), pending, outcome.number, for: server)
        } catch {
            failed(pending, outcome.number, error, for: server)
        }
        startWaitingJobs(of: server)
        markDirty(server)
    }

    /// Starts what had to wait for another job or for a transfer, the most urgent first. Each step does nothing if it is
    /// not due or still has to wait.
    func startWaitingJobs(of server: HostedServer) {
        guard !server.isDeleted else { return }
        removeObsoleteSnapshots(of: server)
        installIfWhole(server)
        resumeRepair(server)
        releaseLogFiles()
        // A flush that has found the disk full would be repeated without a pause. `retryWrites` starts these later.
        if retryWritesAt == nil {
            startWaitingFlush(of: server)
            emptyOldestFile(after: server)
            releaseLogFiles()
        }
        compactIfDue(server)
    }

    private func take(
        _ value: StorageOutcome.Value, _ pending: PendingJob, _ number: UInt64, for server: HostedServer
    ) throws(StorageError) {
        switch (pending, value) {
        case (.flush(_, let through), .flushed(let segments, let unread)):
            if let unread {
                server.counters.failedReads += 1
                output.events.append(.readFailed(server.creation.id, reason: unread.message))
                _ = repair(server, unread)
            }
            flushed(segments, through: through, for: server)
        case (.fetch, .read(let regions)): fetched(regions, for: server)
        case (.replay, .read(let regions)):
            server.storage.isReplaying = false
            server.storage.replay = regions
            server.counters.entriesFetched += UInt64(regions.reduce(0) { $0 + $1.count })
        case (.lookUp(let reads, let wanted), .lookedUp(let entries)):
            lookedUp(entries, of: wanted, for: reads, of: server)
        case (.snapshot, .snapshot(let file)): snapshotWritten(file, for: server)
        case (.sumUp(let digest), .summedUp(let checksum, let bytes)):
            shareStateChecksum(digest, checksum, bytes: bytes, of: server)
        case (.restore(let restorer, let file, let metadata, let claim), .restored(let version)):
            claim?.release()
            guard server.storage.restoring == file else { break }
            try restored(restorer, of: version, from: file, metadata, for: server)
        case (.compact, .compacted(let outcome)): compacted(outcome, for: server)
        case (.repair, .examined(let missing)): examined(missing, for: server)
        case (.repair, .repaired(let segment)): repaired(segment, for: server)
        case (.repair, .filled(let segments)): filled(segments, for: server)
        case (.sendEntries(let request, let node), .lookedUp(let entries)):
            sendEntries(entries, answering: request, to: node)
        case (.removeSegments, .done): segmentJobEnded(of: server)
        case (.readChunk(let request, let node, let segments), .part(let content)):
            chunkRead(content, from: segments, of: server, answering: request, to: node)
        case (.archiveChunk(let name, let source, let ticket), .part(let content)):
            chunkRead(content, of: name, from: source, of: server, to: ticket)
        case (.archiveLog(let index, let ticket), .read(let regions)):
            answer(regions, from: index, of: server, to: ticket)
        case (.writeChunk(let name), .progress(let next)):
            guard server.storage.incoming?.has(job: number, of: name) == true else { break }
            chunkWritten(of: name, next: next, for: server)
        case (.commit(let name), .committed(let file, let metadata, let segments)):
            committed(name, file, metadata, segments, for: server)
        default: break
        }
    }

    /// A job has failed.
    ///
    /// Without disk space it is retried later. If the disk fails otherwise, the node ends, as it does for the
    /// write-ahead log. A file that can't be read concerns only its server.
    private func failed(
        _ pending: PendingJob, _ number: UInt64, _ error: StorageError, for server: HostedServer
    ) {
        let isOutOfSpace = error.cause?.isOutOfSpace ?? false
        switch pending {
        case .flush:
            segmentJobEnded(of: server)
            if isOutOfSpace {
                retryWritesAt = now + .seconds(1)
                makeRoomForOffers(of: server)
            } else {
                endNode(because: error)
            }
        case .snapshot(let index):
            server.storage.isWritingSnapshot = false
            if error.code == .machine {
                snapshotFailed(.machine(reason: String(error.message.prefix(1_000))), at: index, for: server)
            } else if isOutOfSpace {
                snapshotFailed(.diskFull, at: index, for: server)
            } else {
                endNode(because: error)
            }
        case .compact: compacted(CompactionOutcome(failure: error), for: server)
        case .repair: couldNotRepair(error, for: server)
        case .sendEntries(let request, let node): sendEntries([], answering: request, to: node)
        case .removeSegments(let numbers):
            couldNotRemove(UnneededFiles(segments: numbers), error, of: server)
            segmentJobEnded(of: server)
        case .removeFiles(let files): couldNotRemove(files, error, of: server)
        case .fetch(let entry):
            server.storage.isFetching = false
            couldNotRead(entry, error, for: server)
        case .replay(let entry):
            server.storage.isReplaying = false
            couldNotRead(entry, error, for: server)
        case .lookUp(let reads, _): couldNotLookUp(reads, error, of: server)
        case .restore(_, let file, let metadata, let claim):
            guard server.storage.restoring == file else { break }
            server.storage.restoring = nil
            checkFitnessToLead(of: server)
            if let bytes = claim?.lackingBytes { haltForMemory(server, needing: bytes) }
            couldNotRestore(file, metadata, error, for: server)
        case .verify: _ = repair(server, error)
        case .readChunk(let request, let node, _):
            _ = repair(server, error)
            send(.gone, answering: request, to: node)
        case .archiveChunk(_, _, let ticket), .archiveLog(_, let ticket):
            _ = repair(server, error)
            let reason = "it can't be read on \(identity.name): \(error.message)"
            respond(.error(FlotillaError(error.code == .gone ? .busy : .internalError, reason)), to: ticket)
        case .writeChunk(let name), .commit(let name):
            if case .commit = pending {
                server.storage.isWritingSegments = false
                server.storage.isWritingSnapshot = false
            }
            if server.storage.incoming?.has(job: number, of: name) == true {
                if isOutOfSpace { postponeSnapshots(for: server) }
                let reason = "snapshot \(name) of \(server.creation.id) can't be installed: \(error.message)"
                endTransfer(of: server, FlotillaError(isOutOfSpace ? .busy : .internalError, reason))
            }
            // Files that no server needs may take the room.
            if isOutOfSpace { retryCompactions(at: now + .seconds(1)) }
            if error.code == .fileSystem, !isOutOfSpace { endNode(because: error) }
        // The next snapshot finds out that the machine can't be written.
        case .sumUp: server.comparison.isSumming = false
        case .removal, .approvals, .roster, .directoryMark: break
        case .chore:
            if error.code == .fileSystem, !isOutOfSpace { endNode(because: error) }
        }
    }

    /// The job that changed the segments of a server has ended, and needs its snapshot no more.
    func segmentJobEnded(of server: HostedServer) {
        server.storage.isWritingSegments = false
        server.storage.compactingBy = nil
    }

    /// If a job has found no room, the data of deleted servers is removed. The log of the process says so once a minute.
    func noteFullDisk(_ error: StorageError, for server: ServerUID) {
        guard error.cause?.isOutOfSpace == true else { return }
        discarded.tidy(by: now)
        room.spaceFailures.note(server, at: now)
        guard !isDataDiskFull else { return }
        dataDiskFullAt = now
        output.events.append(.dataDiskFull(reason: error.message))
    }

    /// Whether a job has found no room within the last minute.
    var isDataDiskFull: Bool { dataDiskFullAt.map { now < $0 + .seconds(60) } ?? false }

    /// Ends the node, because its disk can't be relied upon.
    func endNode(because error: StorageError) {
        if output.failure == nil { output.failure = error }
    }
}
