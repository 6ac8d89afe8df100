import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Whether a client can read a snapshot.
package enum SnapshotAvailability {
    case ready(SnapshotFile)
    /// The log entries that the snapshot refers to are still being flushed to segments. The client must retry.
    case flushing(SnapshotFile)
    case gone
}

/// Retains snapshots, and the log entries that they refer to, while clients are reading them. The `LogHost` performs
/// the actual reads.
extension LogStore {
    /// Protects a snapshot from deletion while a client reads it, and returns whether it can be read now. Called for
    /// each chunk that a client requests.
    ///
    /// - Parameter name: The requested snapshot, or `nil` for the newest snapshot.
    package func holdSnapshot(
        _ name: SnapshotName?, of server: Server, for client: ClientReaders.Client
    ) -> SnapshotAvailability {
        let log = server.log
        // Prefer the snapshot that the client has been waiting for. If snapshots are taken faster than they are
        // flushed, the newest snapshot is never ready.
        let awaited = log.clients.fileAwaited(by: client)
        let chosen: SnapshotFile? = if let name { log.snapshot(name) } else { awaited ?? log.floor }
        guard let file = chosen else { return .gone }
        let needsFlush = log.needsFlush(toSend: file)
        // Do not retain the snapshot for a client that only asks which snapshot is the newest.
        if name != nil || needsFlush || awaited != nil {
            log.clients.beginRead(of: file, by: client, awaitsFlush: needsFlush, at: now)
        }
        guard needsFlush else { return .ready(file) }
        flush(server, through: file.index)
        return .flushing(file)
    }

    /// Records that a snapshot chunk was sent to a client. After the last chunk, the snapshot is no longer retained for
    /// that client.
    package func chunkDelivered(_ chunk: SnapshotRead, of server: Server, to client: ClientReaders.Client) {
        if server.log.clients.isReading(client), isLast(chunk, in: server.log) {
            endSnapshotHold(of: server, for: client)
        } else {
            // Restart the client's timeout, because reading the chunk from disk may have taken longer than the timeout.
            server.log.clients.renewRead(by: client, at: now)
        }
    }

    /// Stops retaining snapshots for clients that have disconnected or stopped reading. Called periodically.
    ///
    /// - Parameter isWaiting: Returns whether a chunk is being read from disk for a client. Such a client does not time
    ///   out.
    package func expireSnapshotHolds(
        of server: Server, isConnected: (ClientReaders.Client) -> Bool, isWaiting: (ClientReaders.Client) -> Bool
    ) {
        for client in server.log.clients.expiredReaders(at: now, isConnected: isConnected, isWaiting: isWaiting) {
            endSnapshotHold(of: server, for: client)
        }
    }

    private func endSnapshotHold(of server: Server, for client: ClientReaders.Client) {
        server.log.clients.endRead(by: client)
        if !server.log.clients.areReadingSnapshots { releaseSentSnapshots(of: server) }
    }

    private func isLast(_ chunk: SnapshotRead, in log: ServerLog) -> Bool {
        switch (chunk.content, chunk.position) {
        case (.entries(_, let more), _): return !more
        case (.file(let bytes, let length), .file(let offset)):
            let file = log.clients.files.first { $0.index == chunk.name.index }
            return offset + UInt64(bytes.readableBytes) >= length && file?.liveCount == 0
        default: return true
        }
    }
}
