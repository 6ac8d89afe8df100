import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// The data of deleted servers, which the node keeps for `discardedDays` where there is room. Where the clocks of the
/// fleet differ, the data is kept for longer and never for less.
extension Kernel {
    /// Holds what a deleted server has only in memory, until the job that removes its files saves both.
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
    }

    /// The same for a lost server, which has only its files.
    func retainData(of server: LostServer) {
        guard configuration.discardedDays > 0, let creation = server.creation, !server.isCatalogue else { return }
        let order = DiscardOrder(
            creation: creation, last: nil, firstInMemory: LogIndex(Limits.position), entries: [],
            time: timeOfFleet().upperBound)
        discarded.retain(order, of: server.uid)
    }

    /// Reports whether a deleted server's data was kept.
    func reportDiscarded(_ server: ServerID, _ fate: DiscardedFiles.Fate) {
        switch fate {
        case .kept(let path): output.events.append(.dataKept(server, at: path, days: configuration.discardedDays))
        case .gone(let reason): output.events.append(.dataNotKept(server, reason: reason))
        }
    }

    /// Starts a job that removes data which was kept for long enough, or whose room is needed. Removals that have failed
    /// are tried again.
    func tidyDiscards() {
        guard let failed = discarded.beginTidyingIfDue(at: now) else { return }
        for server in failed { start(.removeServer(keeping: nil), of: server, .removal) }
        start(.tidyDiscards(now: timeOfFleet().lowerBound, days: configuration.discardedDays), of: .none, .chore)
    }
}
