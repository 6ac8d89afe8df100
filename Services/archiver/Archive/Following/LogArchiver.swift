import FlotillaClient
import FlotillaWire
import Foundation
import NIOCore

/// Follows the committed log of one cluster and puts it into the archive, stretch by stretch.
struct LogArchiver {
    /// How long entries are collected at most before they are written to the archive.
    private static let gathering = Duration.seconds(2)
    private static let patience = Duration.seconds(20)

    let client: FlotillaClient
    let database: ArchiveDatabase
    let cluster: ClusterName
    let id: ClusterID
    let level: Int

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
        var readAlready: LogRead?
        do throws(any Error) {
            let last = gathered.last
            gathered.isChecked = try await checkHistory(at: server) { if $0 == last { readAlready = $1 } }
        } catch let error as FlotillaError {
            return .lost(error)
        }
        while true {
            try Task.checkCancellation()
            noteRead(gathered.last)
            let read: LogRead
            do throws(any Error) {
                read =
                    if let rest = readAlready.take() { rest } else {
                        try await client.readLog(from: gathered.last.next, of: server, patience: gathered.patience)
                    }
            } catch let error as FlotillaError {
                try await flush(&gathered, after: start, archived)
                return .lost(error)
            }
            guard read.first <= gathered.last.next else {
                try await flush(&gathered, after: start, archived)
                return .gap(before: read.first)
            }
            if let stretch = try EntryRange.verify(read.entries, "the log of \(server.id)") {
                guard stretch.first == gathered.last.next else {
                    throw ArchiveError(
                        .badSource, "the log of \(server.id): entry \(stretch.first) has come after \(gathered.last)")
                }
                if !gathered.isChecked {
                    // The server's log was shorter than the archived one. Now it has the last archived index, but
                    // perhaps with a different entry.
                    do throws(any Error) {
                        _ = try await checkHistory(at: server)
                    } catch let error as FlotillaError {
                        return .lost(error)
                    }
                    gathered.isChecked = true
                }
                if gathered.bytes.readableBytes + read.entries.readableBytes > Zlib.pieceBytes {
                    guard try await flush(&gathered, after: start, archived) else { continue }
                }
                gathered.add(read.entries, through: stretch.last)
            }
            if read.entries.readableBytes == 0, gathered.bytes.readableBytes == 0 { return .quiet }
            if gathered.isDue { try await flush(&gathered, after: start, archived) }
        }
    }

    /// Checks that the last archived entry has the same term on the server. It differs only if someone has forced one
    /// member to go on alone. The server's later entries then belong to a different history.
    ///
    /// - Parameter more: gets that entry's index, and the later entries if any came with it.
    /// - Returns: whether nothing is left to compare; `false` if the server does not have the entry.
    private func checkHistory(
        at server: ServerPlace, more: (LogIndex, LogRead) -> Void = { _, _ in }
    ) async throws -> Bool {
        guard let archived = try await database.reading({ [id] in try $0.lastLog(of: id) }) else { return true }
        let last = LogIndex(UInt64(clamping: archived.lastIndex))
        let read = try await client.readLog(from: last, of: server, patience: .zero)
        var rest = read.entries
        guard let (header, _) = try EntryReading.next(&rest, "the log of \(server.id)"), header.index == last else {
            return false
        }
        guard header.term.rawValue != UInt64(clamping: archived.lastTerm) else {
            if rest.readableBytes > 0 {
                more(last, LogRead(first: read.first, committed: read.committed, entries: rest))
            }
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

        var isDue: Bool {
            bytes.readableBytes >= Zlib.pieceBytes
                || (bytes.readableBytes > 0 && began + LogArchiver.gathering <= .now)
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
