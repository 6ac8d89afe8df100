import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// Tracks the clients, such as archivers, that are reading a member's log or snapshots.
package struct ClientReaders {
    /// Identifies a client's connection.
    package typealias Client = UInt64

    private struct LogCursor {
        var client: Client
        var next: LogIndex
        var requestedAt: Instant
    }

    private struct OpenSnapshot {
        var file: SnapshotFile
        var awaitsFlush: Bool
        var activeAt: Instant
    }

    /// How long log entries are retained for a client that has stopped sending requests. The time is long enough for an
    /// archiver to restart.
    private static let logTimeout = Duration.seconds(120)
    /// How long a snapshot is retained for a client that has stopped sending requests.
    private static let snapshotTimeout = Duration.seconds(30)
    private static let cursorsMax = 8

    /// The clients' read positions in the log, with the most recently used position last. Invariant: at most one cursor
    /// for each client, and at most `cursorsMax` in total.
    private var cursors: [LogCursor] = []
    private var snapshots: [Client: OpenSnapshot] = [:]

    // MARK: The log

    /// Returns the next entry that each active client needs.
    func nextIndexes(at now: Instant) -> [LogIndex] {
        cursors.filter { now < $0.requestedAt + Self.logTimeout }.map(\.next)
    }

    /// Returns whether a connected client has not read all entries before `index` yet.
    package func needsEntries(before index: LogIndex, isConnected: (Client) -> Bool) -> Bool {
        cursors.contains { $0.next < index && isConnected($0.client) }
    }

    mutating func moveCursor(of client: Client, to index: LogIndex, at now: Instant, isConnected: (Client) -> Bool) {
        // Also remove a disconnected client's cursor at the same index, because an archiver that reconnects continues
        // where its previous connection stopped.
        cursors.removeAll { $0.client == client || $0.next == index && !isConnected($0.client) }
        cursors.append(LogCursor(client: client, next: index, requestedAt: now))
        if cursors.count > Self.cursorsMax { cursors.removeFirst() }
    }

    /// Restarts the timeout of a client's read position, if the client has one.
    mutating func renewCursor(of client: Client, at now: Instant) {
        if let position = cursors.firstIndex(where: { $0.client == client }) { cursors[position].requestedAt = now }
    }

    mutating func removeCursors(through index: LogIndex) { cursors.removeAll { $0.next <= index } }

    // MARK: Snapshots

    package var areReadingSnapshots: Bool { !snapshots.isEmpty }

    var files: [SnapshotFile] { snapshots.values.map(\.file) }

    func isReading(_ client: Client) -> Bool { snapshots[client] != nil }

    /// Returns the snapshot that a client is waiting to read once the snapshot's entries have been flushed, if any.
    func fileAwaited(by client: Client) -> SnapshotFile? {
        snapshots[client].flatMap { $0.awaitsFlush ? $0.file : nil }
    }

    /// Returns the clients that were reading a snapshot but have disconnected or timed out.
    ///
    /// - Parameter isWaiting: Returns whether a chunk is being read from disk for a client. Such a client does not time
    ///   out.
    func expiredReaders(at now: Instant, isConnected: (Client) -> Bool, isWaiting: (Client) -> Bool) -> [Client] {
        snapshots.compactMap { client, snapshot in
            let isIdle = snapshot.activeAt + Self.snapshotTimeout <= now && !isWaiting(client)
            return isIdle || !isConnected(client) ? client : nil
        }
    }

    mutating func beginRead(of file: SnapshotFile, by client: Client, awaitsFlush: Bool, at now: Instant) {
        snapshots[client] = OpenSnapshot(file: file, awaitsFlush: awaitsFlush, activeAt: now)
    }

    mutating func renewRead(by client: Client, at now: Instant) { snapshots[client]?.activeAt = now }

    mutating func endRead(by client: Client) { snapshots[client] = nil }

    mutating func endReadsAwaitingFlush() { snapshots = snapshots.filter { !$0.value.awaitsFlush } }
}
