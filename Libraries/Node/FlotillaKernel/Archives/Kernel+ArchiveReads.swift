import FlotillaConsensus
import FlotillaLog
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Requests of clients that archive clusters: they read snapshots, chunk by chunk, and committed entries.
extension Kernel {
    /// The most bytes of entries in one response, unless a single entry is longer.
    private static let logBytes = 1 << 20

    func receive(_ request: ArchiveRequest, correlation: UInt64, on link: Link) {
        func ticket(_ milliseconds: UInt32) -> RequestTicket {
            self.ticket(correlation, on: link, timeout: milliseconds)
        }
        switch request {
        case .watch(let number, let timeout):
            let ticket = ticket(timeout)
            serve(ticket, by: nil) { $0.announceSnapshots(since: number, ticket) }
        case .readSnapshot(let uid, let name, let position):
            let ticket = ticket(60_000)
            withServer(uid, link, correlation) { server in
                serve(ticket, by: server, needing: .read) { $0.readSnapshot(name, at: position, of: server, ticket) }
            }
        case .readLog(let uid, let index, let timeout):
            withServer(uid, link, correlation) { serveLog(from: index, of: $0, ticket(timeout)) }
        case .restoreServer(let request):
            let waiting = ticket(request.timeoutMilliseconds)
            whenFleetIsKnown(waiting) { $0.restore(request, waiting) }
        case .restorePart(let uid, let name, let position, let content):
            withServer(uid, link, correlation) {
                receiveRestoredChunk(content, at: position, of: name, for: $0, ticket(60_000))
            }
        case .restoreEntries(let uid, let entries, let timeout):
            withServer(uid, link, correlation) { appendRestoredEntries(entries, for: $0, ticket(timeout)) }
        }
    }

    // MARK: Announcements

    /// If no snapshot was taken since then, the client waits for the next.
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
        guard !server.isCatalogue else { return }
        let name = SnapshotName(index: file.index, term: file.term)
        let number = recentSnapshots.number
        recentSnapshots.add(
            SnapshotAnnouncements.Snapshot(cluster: server.creation.clusterName, server: server.uid, name: name))
        respond(.archive(.announced(recentSnapshots.since(number))), to: recentSnapshots.waiters.drain())
    }

    // MARK: Snapshots

    /// - Parameter name: `nil` for the newest snapshot.
    private func readSnapshot(
        _ name: SnapshotName?, at position: SnapshotPosition, of server: HostedServer, _ ticket: RequestTicket
    ) {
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

    /// A chunk was read for a client.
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

    /// Sends a chunk to a client. After the last one, the snapshot is not kept any more.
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

    /// Releases the snapshots that clients have stopped reading, and responds to clients that have waited long enough.
    func checkArchiveReads() {
        let expired = recentSnapshots.waiters.removeExpired(at: now)
        respond(.archive(.announced(recentSnapshots.since(recentSnapshots.number))), to: expired)
        for server in trackedServers where !server.isDeleted {
            if !server.logWaiters.isEmpty { answerLogWaiters(of: server) }
            guard server.log.clients.areReadingSnapshots else { continue }
            logs.expireSnapshotHolds(of: server, isConnected: isConnected(client:), isWaiting: isReadingChunk)
        }
    }

    private func isConnected(client: ClientReaders.Client) -> Bool { links[LinkID(rawValue: client)] != nil }

    /// Whether a job reads a chunk of a snapshot for a client.
    private func isReadingChunk(for client: ClientReaders.Client) -> Bool {
        jobs.values.contains { job in
            if case .archiveChunk(_, _, let ticket) = job.work { ticket.link.rawValue == client } else { false }
        }
    }

    // MARK: Committed entries

    /// Whether the body of a `readLog` has a flag behind its UID, index and timeout.
    static func wantsNoEntries(_ body: ByteBuffer) -> Bool {
        body.getInteger(at: body.readerIndex + 28, as: UInt8.self) == 1
    }

    /// Keeps the entries from an index on for a client, and sends none of them.
    func holdLog(from index: LogIndex, of server: HostedServer, _ ticket: RequestTicket) {
        logs.holdLog(of: server, from: index, for: ticket.link.rawValue, isConnected: isConnected(client:))
        answer(ByteBuffer(), from: server, to: ticket)
    }

    private func serveLog(from index: LogIndex, of server: HostedServer, _ ticket: RequestTicket) {
        let need: WaitingWork.Need = index < server.table.firstIndex ? .read : .answer
        serve(ticket, by: server, needing: need) { $0.readLog(from: index, of: server, ticket) }
    }

    /// If no entry from the index on is committed yet, the client waits for one.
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

    /// The last entry that is committed and in the log here.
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
            // A single entry may be as long as a frame. It is sent alone then.
            guard entries.readableBytes == 0 || entries.readableBytes + bytes <= Self.logBytes else { break }
            entries.writeImmutableBuffer(region.slice(from: next, through: end))
            next = end.next
            guard end == region.last else { break }
        }
        answer(entries, from: server, to: ticket, first: entries.readableBytes > 0 ? index : nil)
    }

    /// - Parameter first: the first of the entries, if they were read from segments. The log may begin behind it by now,
    ///   and the client would take them for lost.
    private func answer(
        _ entries: ByteBuffer, from server: HostedServer, to ticket: RequestTicket, first: LogIndex? = nil
    ) {
        let logStart = server.core.logTerms.baseIndex.next
        let read = LogRead(
            first: min(logStart, first ?? logStart), committed: committedHere(server), entries: entries)
        respond(.archive(.log(read)), from: server, to: ticket)
    }

    /// Responds to clients whose entries are committed by now, or that have waited long enough.
    func answerLogWaiters(of server: HostedServer) {
        let last = committedHere(server)
        for (ticket, index) in server.logWaiters.remove(where: { $0.awaited <= last }) {
            serveLog(from: index, of: server, ticket)
        }
        for (ticket, _) in server.logWaiters.removeExpired(at: now) { answer(ByteBuffer(), from: server, to: ticket) }
    }
}
