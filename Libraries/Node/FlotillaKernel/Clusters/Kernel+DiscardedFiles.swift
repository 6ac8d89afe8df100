import FlotillaConsensus
import FlotillaLog
import FlotillaStorage
import FlotillaWire

/// Retains the data of deleted members for `discardedDays`, as long as there is enough disk space. If the nodes' clocks
/// disagree, the retention period is lengthened, never shortened.
extension Kernel {
    /// Keeps a deleted member's in-memory entries and metadata, so that the job that removes the member can save them
    /// together with its files.
    func retainData(of server: HostedServer) {
        guard configuration.discardedDays > 0, server.core.lastIndex > .zero, !server.isCatalogue else { return }
        engine.seal(server)
        let table = server.table
        let order = DiscardOrder(
            creation: server.creation, last: (server.core.lastIndex, server.core.lastTerm),
            firstInMemory: table.firstIndex,
            entries: table.isEmpty ? [] : table.regions(from: table.firstIndex, through: table.lastIndex),
            time: engine.timeOfFleet().upperBound)
        discarded.retain(order, of: server.uid)
        discarded.noteSize(server.log.storedBytes, of: server.creation.id, at: now)
    }

    /// Arranges for the files of a deleted member in the `lost` state to be retained. Such a member has no entries in
    /// memory.
    func retainData(of server: LostServer) {
        guard configuration.discardedDays > 0, let creation = server.creation, !server.isCatalogue else { return }
        let order = DiscardOrder(
            creation: creation, last: nil, firstInMemory: LogIndex(Limits.position), entries: [],
            time: engine.timeOfFleet().upperBound)
        discarded.retain(order, of: server.uid)
    }

    /// Logs where a deleted member's data was retained, or why it was not retained.
    func reportDiscarded(_ server: ServerID, _ fate: DiscardedFiles.Fate) {
        discarded.noteRemoval(of: server, isKept: { if case .kept = fate { true } else { false } }())
        switch fate {
        case .kept(let path): log(.dataKept(server, at: path, days: configuration.discardedDays))
        case .gone(let reason): log(.dataNotKept(server, reason: reason))
        }
    }

    /// Starts a job that removes retained data whose retention period has expired or whose disk space is needed. Also
    /// retries failed removals of members' files.
    func tidyDiscards() {
        if engine.takeSpaceFailure() { discarded.tidy(by: now) }
        guard let failed = discarded.beginTidyingIfDue(at: now) else { return }
        for server in failed { removeFiles(of: server) }
        let work = StorageJob.Work.tidyDiscards(
            now: engine.timeOfFleet().lowerBound, days: configuration.discardedDays,
            freeBytes: engine.diskBytesForGrowth)
        // The next cleanup repeats whatever this one could not do.
        engine.startJob(work) { _ in }
    }

    /// Removes the files of a deleted member, or moves them aside if there is an order to keep them.
    func removeFiles(of uid: ServerUID, keeping order: DiscardOrder? = nil) {
        engine.startJob(.removeServer(keeping: order), of: uid) { [unowned self] result in
            if case .success(.removed(let server, let fate)) = result { reportDiscarded(server, fate) }
            if case .success = result { deletions.reached(.clean, uid) } else { discarded.removalFailed(of: uid) }
        }
    }
}
