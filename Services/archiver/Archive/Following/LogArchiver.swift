import FlotillaClient
import FlotillaWire
import Foundation
import NIOCore

/// Streams the committed log entries of one cluster from a member, and writes them to the archive in chunks.
struct LogArchiver {
    /// The maximum time for which entries are buffered before they are written to the archive.
    private static let gathering = Duration.seconds(2)
    /// The pause after a read that has caught up, so that a steady trickle of writes is read in batches.
    private static let readPause = Duration.milliseconds(250)
    private static let timeout = Duration.seconds(20)
    /// The maximum number of bytes of log entries that are buffered for all clusters together.
    private static let gatheredBytes = 32 << 20

    let client: FlotillaClient
    let database: ArchiveDatabase
    let cluster: ClusterName
    let id: ClusterID
    let level: Int
    /// Limits how many clusters read a backlog from the same node concurrently, because such responses are large.
    let catchingUp: AsyncSemaphore
    /// Returns the number of clusters that share the `gatheredBytes` memory limit.
    let clusterCount: @Sendable () -> Int

    /// The reason why `run` stopped reading from a member.
    enum End: Equatable {
        /// The member has compacted the next entries to archive. Its log now begins at the given index.
        case gap(before: LogIndex)
        /// The member has reported no newly committed entries for a while. Another member may have newer entries.
        case quiet
        /// A request to the member has failed.
        case lost(FlotillaError)
    }

    /// Archives one member's log until there is a gap, the log is idle or a request fails.
    ///
    /// - Parameters:
    ///   - start: reading begins after this index, or after the last archived entry if that is later.
    ///   - noteRead: called with the index of the last entry that has been read.
    ///   - archived: called with the number of entries that were just archived.
    /// - Throws: errors of the database, `ArchiveError` if the member sends invalid data, and `CancellationError`.
    func run(
        from server: ServerPlace, after start: LogIndex, read noteRead: (LogIndex) -> Void, archived: (Int) -> Void
    ) async throws -> End {
        var gathered = Gathered(last: try await end(after: start))
        var stage = Stage.starting
        while true {
            try Task.checkCancellation()
            noteRead(gathered.last)
            func next() async throws -> Stage { try await step(from: server, stage, &gathered, after: start, archived) }
            do throws(any Error) {
                stage = try await stage == .level ? next() : catchingUp.withPermit(next)
            } catch let error as FlotillaError {
                stage = .ended(.lost(error))
            }
            guard case .ended(let end) = stage else { continue }
            try await flush(&gathered, after: start, archived)
            return end
        }
    }

    /// The state of the read loop, which determines how the next read is made.
    private enum Stage: Equatable {
        /// Nothing was read yet.
        case starting
        /// The member may have more committed entries, so the next response may be large.
        case behind
        /// The archiver has just caught up with the member, so the next read waits for new entries.
        case level
        case ended(End)
    }

    /// Reads one batch of entries, writes the buffered entries to the archive if they are due, and returns the next
    /// stage.
    private func step(
        from server: ServerPlace, _ stage: Stage, _ gathered: inout Gathered, after start: LogIndex,
        _ archived: (Int) -> Void
    ) async throws -> Stage {
        try Task.checkCancellation()
        var readAlready: LogRead?
        if stage == .starting {
            let last = gathered.last
            gathered.isChecked = try await checkHistory(at: server) { if $0 == last { readAlready = $1 } }
        }
        if stage == .level, gathered.bytes.readableBytes > 0 {
            // After a cancellation, the read below ends the run, so that the buffered entries are still archived.
            try? await Task.sleep(for: min(Self.readPause, gathered.timeout))
        }
        let timeout = stage == .level ? gathered.timeout : .zero
        let read =
            if let readAlready { readAlready } else {
                try await client.readLog(from: gathered.last.next, of: server, patience: timeout)
            }
        let readAt = ContinuousClock.now
        guard read.first <= gathered.last.next else { return .ended(.gap(before: read.first)) }
        let stretch = try EntryRange.verify(read.entries, "the log of \(server.id)")
        if let stretch {
            guard stretch.first == gathered.last.next else {
                throw ArchiveError(
                    .badSource, "the log of \(server.id): entry \(stretch.first) has come after \(gathered.last)")
            }
            if !gathered.isChecked {
                // The member did not have the last archived index at the first check. It has that index now, but
                // possibly with a different term, so check again.
                _ = try await checkHistory(at: server)
                gathered.isChecked = true
            }
            if gathered.bytes.readableBytes + read.entries.readableBytes > Zlib.pieceBytes {
                guard try await flush(&gathered, after: start, archived) else { return .behind }
            }
            // The first entries may have waited for the node's next report of changes.
            gathered.add(read.entries, through: stretch.last, age: stage == .starting ? FleetChanges.interval : .zero)
        } else if stage == .level, gathered.bytes.readableBytes == 0 {
            return .ended(.quiet)
        }
        let limit = min(Zlib.pieceBytes, Self.gatheredBytes / max(1, clusterCount()))
        if gathered.isDue(limit: limit) { try await flush(&gathered, after: start, archived) }
        // If writing to the archive took more than a second, assume that a backlog has built up in the meantime.
        let hasMore = stretch != nil && gathered.last < read.committed || .now - readAt > .seconds(1)
        return hasMore ? .behind : .level
    }

    /// Checks that the last archived entry has the same term in the member's log. The term differs only if an operator
    /// has forced one member to continue alone (`server shrink`). The member's later entries then belong to a different
    /// history.
    ///
    /// - Parameter more: called with the index of the last archived entry, and with the later entries in the same
    ///   response.
    /// - Returns: whether the check is complete; `false` if the member does not have the entry.
    private func checkHistory(
        at server: ServerPlace, more: (LogIndex, LogRead) -> Void = { _, _ in }
    ) async throws -> Bool {
        guard let archived = try await database.reading({ [id] in try $0.lastLog(of: id.description) }) else {
            return true
        }
        let last = LogIndex(UInt64(clamping: archived.lastIndex))
        let read = try await client.readLog(from: last, of: server, patience: .zero)
        var rest = read.entries
        guard let (header, _) = try EntryReading.next(&rest, "the log of \(server.id)"), header.index == last else {
            return false
        }
        guard header.term.rawValue != UInt64(clamping: archived.lastTerm) else {
            more(last, LogRead(first: read.first, committed: read.committed, entries: rest))
            return true
        }
        throw ArchiveError(
            .different,
            "entry \(last) of \(cluster) is of term \(header.term), and was archived with term \(archived.lastTerm): the "
                + "cluster has lost what was committed. Its log goes on in another archive only; snapshots are archived still"
        )
    }

    /// A buffer of entries that have been read but not yet written to the archive.
    private struct Gathered {
        /// The index of the last buffered entry, or of the last archived entry if the buffer is empty.
        var last: LogIndex
        var bytes = ByteBuffer()
        /// Whether `checkHistory` has confirmed that the member's log continues the archived log.
        var isChecked: Bool
        private var began = ContinuousClock.now

        init(last: LogIndex, isChecked: Bool = false) {
            self.last = last
            self.isChecked = isChecked
        }

        mutating func add(_ entries: ByteBuffer, through last: LogIndex, age: Duration) {
            if bytes.readableBytes == 0 { began = .now - age }
            bytes.writeImmutableBuffer(entries)
            self.last = last
        }

        /// How long the next read may wait for new entries. If entries are buffered, the wait ends when they are due to
        /// be written.
        var timeout: Duration {
            bytes.readableBytes == 0 ? LogArchiver.timeout : max(.zero, began + LogArchiver.gathering - .now)
        }

        func isDue(limit: Int) -> Bool {
            bytes.readableBytes > 0 && (bytes.readableBytes >= limit || began + LogArchiver.gathering <= .now)
        }
    }

    /// Writes the buffered entries to the archive. If another archiver has already stored some of them, the buffer is
    /// dropped, and reading continues after the last archived entry.
    ///
    /// - Returns: `false` if the entries were dropped.
    @discardableResult
    private func flush(
        _ gathered: inout Gathered, after start: LogIndex, _ archived: (Int) -> Void
    ) async throws -> Bool {
        guard let stretch = try EntryRange.verify(gathered.bytes, "the log of \(cluster)") else { return true }
        let chunk = try Chunk(.entries, gathered.bytes, level: level)
        let isAdded = try await database.append(NewLog(cluster: id, name: cluster, stretch: stretch, chunk: chunk))
        if isAdded {
            gathered = Gathered(last: stretch.last, isChecked: true)
            archived(stretch.last - stretch.first + 1)
            return true
        }
        gathered = Gathered(last: try await end(after: start))
        return false
    }

    /// Returns the last archived index, or `start` if that is later.
    private func end(after start: LogIndex) async throws -> LogIndex {
        max(start, try await database.reading { [id] in try $0.lastEntry(of: id) })
    }
}
