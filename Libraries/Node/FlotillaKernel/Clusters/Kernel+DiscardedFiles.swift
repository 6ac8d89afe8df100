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
        seal(server)
        let table = server.table
        let order = DiscardOrder(
            creation: server.creation, last: (server.core.lastIndex, server.core.lastTerm),
            firstInMemory: table.firstIndex,
            entries: table.isEmpty ? [] : table.regions(from: table.firstIndex, through: table.lastIndex),
            time: timeOfFleet().upperBound)
        discarded.retain(order, of: server.uid)
        discarded.noteSize(server.log.storedBytes, of: server.creation.id, at: now)
    }

    /// Arranges for the files of a deleted member in the `lost` state to be retained. Such a member has no entries in
    /// memory.
    func retainData(of server: LostServer) {
        guard configuration.discardedDays > 0, let creation = server.creation, !server.isCatalogue else { return }
        let order = DiscardOrder(
            creation: creation, last: nil, firstInMemory: LogIndex(Limits.position), entries: [],
            time: timeOfFleet().upperBound)
        discarded.retain(order, of: server.uid)
    }

    /// Logs where a deleted member's data was retained, or why it was not retained.
    func reportDiscarded(_ server: ServerID, _ fate: DiscardedFiles.Fate) {
        discarded.noteRemoval(of: server, isKept: { if case .kept = fate { true } else { false } }())
        switch fate {
        case .kept(let path): output.events.append(.dataKept(server, at: path, days: configuration.discardedDays))
        case .gone(let reason): output.events.append(.dataNotKept(server, reason: reason))
        }
    }

    /// Starts a job that removes retained data whose retention period has expired or whose disk space is needed. Also
    /// retries failed removals of members' files.
    func tidyDiscards() {
        guard let failed = discarded.beginTidyingIfDue(at: now) else { return }
        for server in failed { start(.removeServer(keeping: nil), of: server, .removal) }
        let work = StorageJob.Work.tidyDiscards(
            now: timeOfFleet().lowerBound, days: configuration.discardedDays,
            freeBytes: capacity.estimator.diskBytesForGrowth)
        start(work, of: .none, .chore)
    }
}
