import FlotillaConsensus
import FlotillaLog
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Serves the requests of backup clients, which read snapshots in chunks and read committed entries.
extension Engine {
    /// The maximum size of the entries in one response. A single entry that is larger is still sent.
    private static let logBytes = 1 << 20
    private static let holdRenewalInterval = Duration.seconds(15)

    // MARK: Announcements

    /// Responds with the snapshots that this node has taken after the snapshot with the sequence number `number` in
    /// `RecentSnapshots`. If there are none, the request waits for the next snapshot.
    private func announceSnapshots(since number: UInt64, _ ticket: RequestTicket) {
        let news = recentSnapshots.since(number)
        guard recentSnapshots.waiters.count < Limits.announcedSnapshots else {
            return respond(.error(FlotillaError(.busy, "too many requests wait for the next snapshot")), to: ticket)
        }
        guard news.snapshots.isEmpty, !news.isIncomplete else {
            return respond(.archive(.announced(news)), to: ticket)
        }
        recentSnapshots.waiters.add(ticket, for: ())
    }

    func announce(_ file: SnapshotFile, of server: HostedServer) {
        guard !server.isCatalogue, server.exposure == .ordinary else { return }
        let name = SnapshotName(index: file.index, term: file.term)
        let number = recentSnapshots.number
        recentSnapshots.add(
            SnapshotAnnouncements.Snapshot(cluster: server.creation.clusterName, server: server.uid, name: name))
        respond(.archive(.announced(recentSnapshots.since(number))), to: recentSnapshots.waiters.drain())
    }

    // MARK: Snapshots

    /// Reads one chunk of a snapshot for a client, and prevents the snapshot's deletion while the client is reading.
    ///
    /// - Parameter name: the snapshot to read, or `nil` for the newest snapshot.
    private func readSnapshot(
        _ name: SnapshotName?, at position: SnapshotPosition, of server: HostedServer, _ ticket: RequestTicket
    ) {
        if server.distrust != nil, let refusal = refusalOfState(by: server) {
            return respond(.error(refusal), to: ticket)
        }
        switch logs.holdSnapshot(name, of: server, for: ticket.link.rawValue) {
        case .ready(let file): readChunk(of: file, at: position, of: server, for: ticket)
        case .flushing(let file):
            let reason = "the entries that snapshot \(file.index) of \(server.creation.id) needs are being written"
            respond(.error(FlotillaError(.busy, reason)), to: ticket)
        case .gone:
            answer(.gone, of: name ?? SnapshotName(index: .zero, term: .zero), at: position, from: server, to: ticket)
        }
        if server.log.clients.areReadingSnapshots { trackTimeouts(of: server) }
    }

    private func readChunk(
        of file: SnapshotFile, at position: SnapshotPosition, of server: HostedServer, for ticket: RequestTicket
    ) {
        let name = SnapshotName(index: file.index, term: file.term)
        let source = ChunkSource(position: position, segments: server.log.segments)
        start(.readChunk(file, source.segments, position), of: server.uid, .archiveChunk(name, source, ticket))
    }

    /// Sends a client the snapshot chunk that a background job has read. If the job did not find the chunk, the read
    /// may be retried.
    func chunkRead(
        _ content: SnapshotPart.Content, of name: SnapshotName, from source: ChunkSource, of server: HostedServer,
        to ticket: RequestTicket
    ) {
        if case .gone = content,
            let file = logs.handleMissingChunk(of: name, at: source.position, readFrom: source.segments, of: server)
        {
            return readChunk(of: file, at: source.position, of: server, for: ticket)
        }
        answer(content, of: name, at: source.position, from: server, to: ticket)
    }

    /// Sends a snapshot chunk to a client. After the last chunk, the snapshot is no longer retained for that client.
    private func answer(
        _ content: SnapshotPart.Content, of name: SnapshotName, at position: SnapshotPosition,
        from server: HostedServer, to ticket: RequestTicket
    ) {
        let part = SnapshotRead(
            name: name, position: position, content: content,
            machineConfiguration: position == .file(offset: 0) ? server.creation.machineConfiguration : ByteBuffer())
        logs.chunkDelivered(part, of: server, to: ticket.link.rawValue)
        respond(.archive(.snapshot(part)), from: server, to: ticket)
    }

    /// Releases the snapshots that clients have stopped reading, and responds to archive requests whose timeout has
    /// expired.
    func checkArchiveReads() {
        let expired = recentSnapshots.waiters.removeExpired(at: now)
        respond(.archive(.announced(recentSnapshots.since(recentSnapshots.number))), to: expired)
        for server in trackedServers where !server.isObsolete {
            if !server.logWaiters.isEmpty { answerLogWaiters(of: server) }
            guard server.log.clients.areReadingSnapshots else { continue }
            logs.expireSnapshotHolds(of: server, isConnected: isConnected(client:), isWaiting: isReadingChunk)
        }
    }

    private func isConnected(client: ClientReaders.Client) -> Bool { links[LinkID(rawValue: client)] != nil }

    /// Returns whether a background job is reading a snapshot chunk for `client`.
    private func isReadingChunk(for client: ClientReaders.Client) -> Bool {
        jobs.values.contains { job in
            if case .archiveChunk(_, _, let ticket) = job.work { ticket.link.rawValue == client } else { false }
        }
    }

    // MARK: Committed entries

    /// Returns whether a `readLog` request asks only to retain entries, without receiving them. The optional flag
    /// follows the UID, index and timeout in `body`.
    package static func wantsNoEntries(_ body: ByteBuffer) -> Bool {
        body.getInteger(at: body.readerIndex + 28, as: UInt8.self) == 1
    }

    /// Retains the Raft log from `index` onwards for a client, and responds without any entries.
    package func holdLog(from index: LogIndex, of server: HostedServer, _ ticket: RequestTicket) {
        logs.holdLog(of: server, from: index, for: ticket.link.rawValue, isConnected: isConnected(client:))
        answer(ByteBuffer(), from: server, to: ticket)
    }

    /// Renews all holds that a client has on Raft logs, unless they were renewed recently.
    package func renewLogHolds(of link: Link) {
        if let last = link.holdsRenewedAt, now < last + Self.holdRenewalInterval { return }
        link.holdsRenewedAt = now
        for server in servers { logs.renewLogHold(of: server, for: link.id.rawValue) }
    }

    /// Returns whether a connected client, such as an archiver, still has to read an entry before `index`.
    package func isLogUnread(before index: LogIndex, of server: HostedServer) -> Bool {
        server.log.clients.needsEntries(before: index, isConnected: isConnected(client:))
    }

    package func serveLog(from index: LogIndex, of server: HostedServer, _ ticket: RequestTicket) {
        let need: WaitingWork.Need = index < server.table.firstIndex ? .read : .answer
        serve(ticket, by: server, needing: need) { $0.readLog(from: index, of: server, ticket) }
    }

    /// Responds with committed entries starting at `index`. If that entry is not committed yet, the request waits for
    /// the commit.
    private func readLog(from index: LogIndex, of server: HostedServer, _ ticket: RequestTicket) {
        let first = server.core.logTerms.baseIndex.next
        guard index >= first, index > .zero else { return answer(ByteBuffer(), from: server, to: ticket) }
        logs.holdLog(of: server, from: index, for: ticket.link.rawValue, isConnected: isConnected(client:))
        let last = committedHere(server)
        guard index <= last else {
            guard !server.logWaiters.isFull else {
                return respond(.error(FlotillaError(.busy, "too many requests wait for entries")), to: ticket)
            }
            server.logWaiters.add(ticket, for: index)
            trackTimeouts(of: server)
            return
        }
        seal(server)
        if server.table.contains(index) {
            let end = server.table.extent(from: index, through: last, bytes: Self.logBytes).through
            var entries = ByteBuffer()
            for slice in server.table.slices(from: index, through: end) { entries.writeImmutableBuffer(slice) }
            return answer(entries, from: server, to: ticket)
        }
        let slices = server.log.segments.slices(from: index, through: min(last, server.table.firstIndex.previous))
        guard !slices.isEmpty else { return answer(ByteBuffer(), from: server, to: ticket) }
        start(.read(slices, maxBytes: Self.logBytes), of: server.uid, .archiveLog(index, ticket))
    }

    /// Returns the index of the last entry that is both committed and present in the member's local log.
    private func committedHere(_ server: HostedServer) -> LogIndex {
        seal(server)
        return min(server.core.commitIndex, server.core.lastIndex)
    }

    func answer(
        _ regions: [MemoryTable.Region], from index: LogIndex, of server: HostedServer, to ticket: RequestTicket
    ) {
        var entries = ByteBuffer()
        var next = index
        for region in regions where region.first <= next && next <= region.last {
            let (end, bytes) = region.extent(from: next, through: region.last, bytes: Self.logBytes)
            // Stop before the response exceeds the size limit. The first entry is always sent, and may fill a frame on
            // its own.
            guard entries.readableBytes == 0 || entries.readableBytes + bytes <= Self.logBytes else { break }
            entries.writeImmutableBuffer(region.slice(from: next, through: end))
            next = end.next
            guard end == region.last else { break }
        }
        answer(entries, from: server, to: ticket, first: entries.readableBytes > 0 ? index : nil)
    }

    /// Sends log entries to a client, together with the first available index and the commit index.
    ///
    /// - Parameter first: the index of the first entry, if the entries were read from segments. The log may have been
    ///   compacted past that index during the read, and the client would then wrongly conclude that the entries are
    ///   unavailable.
    private func answer(
        _ entries: ByteBuffer, from server: HostedServer, to ticket: RequestTicket, first: LogIndex? = nil
    ) {
        let logStart = server.core.logTerms.baseIndex.next
        let read = LogRead(
            first: min(logStart, first ?? logStart), committed: committedHere(server), entries: entries)
        respond(.archive(.log(read)), from: server, to: ticket)
    }

    /// Responds to the waiting `readLog` requests whose entries are now committed, or whose timeout has expired.
    func answerLogWaiters(of server: HostedServer) {
        let last = committedHere(server)
        for (ticket, index) in server.logWaiters.remove(where: { $0.awaited <= last }) {
            serveLog(from: index, of: server, ticket)
        }
        for (ticket, _) in server.logWaiters.removeExpired(at: now) { answer(ByteBuffer(), from: server, to: ticket) }
    }

    // MARK: Queueing

    /// Responds with the snapshots that were taken after announcement `number`, or waits for the next snapshot.
    package func serveAnnouncements(since number: UInt64, _ ticket: RequestTicket) {
        serve(ticket, by: nil) { $0.announceSnapshots(since: number, ticket) }
    }

    /// Responds with a chunk of a snapshot, as soon as the node has the memory to read the chunk.
    package func serveSnapshot(
        _ name: SnapshotName?, at position: SnapshotPosition, of server: HostedServer, _ ticket: RequestTicket
    ) {
        serve(ticket, by: server, needing: .read) { $0.readSnapshot(name, at: position, of: server, ticket) }
    }
}
