import FlotillaClient
import FlotillaWire
import Foundation
import NIOCore

/// Follows the committed log of one cluster and puts it into the archive, stretch by stretch.
struct LogArchiver {
    /// How long entries are collected at most before they are written to the archive.
    private static let gathering = Duration.seconds(2)
    private static let patience = Duration.seconds(20)
    /// How many bytes all clusters together collect at most.
    private static let gatheredBytes = 32 << 20

    let client: FlotillaClient
    let database: ArchiveDatabase
    let cluster: ClusterName
    let id: ClusterID
    let level: Int
    /// Limits how many clusters hold long answers of the server's node at a time.
    let catchingUp: AsyncSemaphore
    /// How many clusters share the memory for collected entries.
    let clusterCount: @Sendable () -> Int

    /// How a run ended.
    enum End: Equatable {
        /// The server's log begins with this entry, so it no longer has the next entries to archive.
        case gap(before: LogIndex)
        /// The server knows of no new commit for a while. Another member may know more.
        case quiet
        /// A request to the server has failed.
        case lost(FlotillaError)
    }

    /// Archives one server's log until there is a gap, the log is idle or a request fails.
    ///
    /// - Parameters:
    ///   - start: reading begins after this entry, or after the last archived one if that is later.
    ///   - noteRead: called with the last entry that has been read.
    ///   - archived: called with the number of entries that were just archived.
    /// - Throws: errors of the database, `ArchiveError` if the server sends invalid data, and `CancellationError`.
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

    /// What the next read may bring.
    private enum Stage: Equatable {
        /// Nothing was read yet.
        case starting
        /// The server has more entries, so the answer may be long.
        case behind
        /// All entries were read a moment ago, so the read waits for new ones.
        case level
        case ended(End)
    }

    /// Reads once, and archives what is due.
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
        let patience = stage == .level ? gathered.patience : .zero
        let read =
            if let readAlready { readAlready } else {
                try await client.readLog(from: gathered.last.next, of: server, patience: patience)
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
                // The server's log was shorter than the archived one. Now it has the last archived index, but
                // perhaps with a different entry.
                _ = try await checkHistory(at: server)
                gathered.isChecked = true
            }
            if gathered.bytes.readableBytes + read.entries.readableBytes > Zlib.pieceBytes {
                guard try await flush(&gathered, after: start, archived) else { return .behind }
            }
            gathered.add(read.entries, through: stretch.last)
        } else if stage == .level, gathered.bytes.readableBytes == 0 {
            return .ended(.quiet)
        }
        let limit = min(Zlib.pieceBytes, Self.gatheredBytes / max(1, clusterCount()))
        if gathered.isDue(limit: limit) { try await flush(&gathered, after: start, archived) }
        // While a slow disk was waited for, the log may have grown a lot.
        let hasMore = stretch != nil && gathered.last < read.committed || .now - readAt > .seconds(1)
        return hasMore ? .behind : .level
    }

    /// Checks that the last archived entry has the same term on the server. It differs only if someone has forced one
    /// member to go on alone. The server's later entries then belong to a different history.
    ///
    /// - Parameter more: gets that entry's index, and the later entries that came with it.
    /// - Returns: whether nothing is left to compare; `false` if the server does not have the entry.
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

    /// Entries that are not in the archive yet.
    private struct Gathered {
        /// The last gathered entry, or the last archived one if none is gathered.
        var last: LogIndex
        var bytes = ByteBuffer()
        /// Whether the server's log is known to go on from the archived one.
        var isChecked: Bool
        private var began = ContinuousClock.now

        init(last: LogIndex, isChecked: Bool = false) {
            self.last = last
            self.isChecked = isChecked
        }

        mutating func add(_ entries: ByteBuffer, through last: LogIndex) {
            if bytes.readableBytes == 0 { began = .now }
            bytes.writeImmutableBuffer(entries)
            self.last = last
        }

        /// How long to wait for more.
        var patience: Duration {
            bytes.readableBytes == 0 ? LogArchiver.patience : max(.zero, began + LogArchiver.gathering - .now)
        }

        func isDue(limit: Int) -> Bool {
            bytes.readableBytes > 0 && (bytes.readableBytes >= limit || began + LogArchiver.gathering <= .now)
        }
    }

    /// Writes the gathered entries to the archive. If another archiver was faster, they are dropped, and reading
    /// continues after the last archived entry.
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
