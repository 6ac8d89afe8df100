import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// Delays log compaction for readers: archivers, and members that are receiving a snapshot and will need the entries
/// after it. The amount of retained log is limited, because a reader may remain slower than its cluster indefinitely.
extension LogStore {
    /// Keeps the entries from an index on for a client, if the log still contains those entries.
    package func holdLog(
        of server: Server, from index: LogIndex, for client: ClientReaders.Client,
        isConnected: (ClientReaders.Client) -> Bool
    ) {
        guard index > host.position(of: server).base else { return }
        server.log.clients.moveCursor(of: client, to: index, at: now, isConnected: isConnected)
    }

    /// Keeps the entries that a client holds as if the client had asked for them again.
    package func renewLogHold(of server: Server, for client: ClientReaders.Client) {
        server.log.clients.renewCursor(of: client, at: now)
    }

    /// Compacts the retained entries that readers no longer need. If all members together retain too much log, the
    /// members that retain the most stop waiting for their slowest readers. Called once a second.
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

    /// Returns the index before the first entry that any reader still needs. Returns `nil` if there are no readers, or
    /// if all of them need entries that are already compacted.
    func lastUnheldIndex(of server: Server) -> LogIndex? {
        let base = host.position(of: server).base
        let clients = server.log.clients.nextIndexes(at: now).map(\.previous)
        return (clients + receivingMembers(of: server).map(\.reached)).filter { $0 >= base }.min()
    }

    /// Registers a member that retains extra log entries for readers, so that `checkLogHolds` checks the member.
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

    /// Returns the number of log bytes that a member retains for readers beyond its allowance. The allowance is the
    /// size of the member's live data plus `StoragePolicy.slackBytes`.
    private func excessBytes(heldBy server: Server) -> Int {
        let log = server.log
        let (base, end) = (host.position(of: server).base, lastIndexBeforeTail(of: log))
        let held = log.segments.fileBytes(endingAfter: base, through: end) + log.table.byteCount(through: end)
        return max(0, held - host.liveData(of: server).bytes - log.policy.slackBytes)
    }

    /// Stops retaining log entries for the slowest readers. An affected member is then offered the newest snapshot. An
    /// affected archiver finds a gap in the log, and reads a snapshot instead.
    private func dropSlowestReaders(of server: Server) {
        guard let slowest = lastUnheldIndex(of: server) else { return }
        let members = receivingMembers(of: server).filter { $0.reached <= slowest }.map(\.uid)
        for member in members { server.log.outgoing.restart(member, at: now) }
        server.log.clients.removeCursors(through: slowest.next)
        host.report(.readersDropped(from: slowest.next, members: members), of: server)
        releaseCovered(of: server)
    }
}
