import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// Keeps more of the Raft log than its tail for readers: archivers, and members that receive a snapshot and continue
/// after that snapshot. The amount is limited, because a reader may stay slower than its cluster indefinitely.
extension LogStore {
    /// Keeps the entries from an index on for a client, if the log still contains those entries.
    package func holdLog(
        of server: Server, from index: LogIndex, for client: ClientReaders.Client,
        isConnected: (ClientReaders.Client) -> Bool
    ) {
        guard index > host.position(of: server).base else { return }
        server.log.clients.moveCursor(of: client, to: index, at: now, isConnected: isConnected)
    }

    /// Drops the entries that readers have read. If all servers together hold too much, the servers that hold the most
    /// drop their slowest readers. Called once a second.
    package func checkLogHolds() {
        let holding = holdingServers.filter { !host.position(of: $0).isDeleted }
        holdingServers = []
        for server in holding {
            precondition(server.log.isHeldForReaders, "a listed server holds no log")
            server.log.isHeldForReaders = false
            compactLog(of: server)
            if !server.log.isHeldForReaders { releaseCovered(of: server) }
        }
        let shares = holdingServers.map {
            (server: $0, bytes: excessBytes(heldBy: $0), slot: host.position(of: $0).slot)
        }
        var excess = shares.reduce(0) { $0 + $1.bytes } - settings.logTailBytes * 2
        for share in shares.sorted(by: { ($0.bytes, $0.slot) > ($1.bytes, $1.slot) }) where excess > 0 {
            excess -= share.bytes
            dropSlowestReaders(of: share.server)
        }
    }

    /// Returns the last entry that no reader needs, or `nil` if the log can serve no reader.
    func lastUnheldIndex(of server: Server) -> LogIndex? {
        let base = host.position(of: server).base
        let clients = server.log.clients.nextIndexes(at: now).map(\.previous)
        return (clients + receivingMembers(of: server).map(\.reached)).filter { $0 >= base }.min()
    }

    /// Makes `checkLogHolds` visit a server whose log would be shorter without readers.
    func trackHold(of server: Server) {
        guard !server.log.isHeldForReaders else { return }
        server.log.isHeldForReaders = true
        holdingServers.append(server)
    }

    private func receivingMembers(of server: Server) -> [(uid: ServerUID, reached: LogIndex)] {
        server.log.outgoing.pinnedFiles(at: now).map { member, file in
            (member, max(file.index, host.follower(member, of: server)?.match ?? .zero))
        }
    }

    /// Returns how much a server holds for readers beyond its own allowance, which is the size of its live data.
    private func excessBytes(heldBy server: Server) -> Int {
        let log = server.log
        let (base, end) = (host.position(of: server).base, lastIndexBeforeTail(of: log))
        let held = log.segments.fileBytes(endingAfter: base, through: end) + log.table.byteCount(through: end)
        return max(0, held - host.liveData(of: server).bytes - log.policy.slackBytes)
    }

    /// A dropped member is offered the newest snapshot. A dropped archiver finds a gap, and reads a snapshot.
    private func dropSlowestReaders(of server: Server) {
        guard let slowest = lastUnheldIndex(of: server) else { return }
        let members = receivingMembers(of: server).filter { $0.reached <= slowest }.map(\.uid)
        for member in members { server.log.outgoing.restart(member, at: now) }
        server.log.clients.removeCursors(through: slowest.next)
        host.report(.readersDropped(from: slowest.next, members: members), of: server)
        releaseCovered(of: server)
    }
}
