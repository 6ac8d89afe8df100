import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// The clients, such as archivers, that read a server's log or snapshots.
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

    /// How long the log is kept for a client that requests nothing. The time outlasts the restart of an archiver.
    private static let logTimeout = Duration.seconds(120)
    /// How long a snapshot is kept for a client that requests nothing.
    private static let snapshotTimeout = Duration.seconds(30)
    private static let cursorsMax = 8

    /// The most recent request is last. Invariant: at most one cursor for each client, and `cursorsMax` in total.
    private var cursors: [LogCursor] = []
    private var snapshots: [Client: OpenSnapshot] = [:]

    // MARK: The log

    /// Returns the next entry that each active client needs.
    func nextIndexes(at now: Instant) -> [LogIndex] {
        cursors.filter { now < $0.requestedAt + Self.logTimeout }.map(\.next)
    }

    mutating func moveCursor(of client: Client, to index: LogIndex, at now: Instant, isConnected: (Client) -> Bool) {
        // An archiver that has reconnected continues where its previous connection ended.
        cursors.removeAll { $0.client == client || $0.next == index && !isConnected($0.client) }
        cursors.append(LogCursor(client: client, next: index, requestedAt: now))
        if cursors.count > Self.cursorsMax { cursors.removeFirst() }
    }

    mutating func removeCursors(through index: LogIndex) { cursors.removeAll { $0.next <= index } }

    // MARK: Snapshots

    package var areReadingSnapshots: Bool { !snapshots.isEmpty }

    var files: [SnapshotFile] { snapshots.values.map(\.file) }

    func isReading(_ client: Client) -> Bool { snapshots[client] != nil }

    /// Returns the snapshot whose flush a client was told to wait for.
    func fileAwaited(by client: Client) -> SnapshotFile? {
        snapshots[client].flatMap { $0.awaitsFlush ? $0.file : nil }
    }

    /// - Parameter isWaiting: returns whether a chunk is being read for a client.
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
