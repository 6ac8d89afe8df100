import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Whether a client can read a snapshot.
package enum SnapshotAvailability {
    case ready(SnapshotFile)
    /// The snapshot's live entries are being flushed. The client must ask again.
    case flushing(SnapshotFile)
    case gone
}

/// Keeps snapshots and their live entries for the clients that are reading them. The host reads the chunks.
extension LogStore {
    /// Called for each chunk that a client requests.
    ///
    /// - Parameter name: `nil` for the newest snapshot.
    package func holdSnapshot(
        _ name: SnapshotName?, of server: Server, for client: ClientReaders.Client
    ) -> SnapshotAvailability {
        let log = server.log
        // A client gets the snapshot that it has waited for, because newer snapshots may come faster than flushes end.
        let awaited = log.clients.fileAwaited(by: client)
        let chosen: SnapshotFile? = if let name { log.snapshot(name) } else { awaited ?? log.floor }
        guard let file = chosen else { return .gone }
        let needsFlush = log.needsFlush(toSend: file)
        // Nothing is kept for a client that only asks which snapshot is the newest.
        if name != nil || needsFlush || awaited != nil {
            log.clients.beginRead(of: file, by: client, awaitsFlush: needsFlush, at: now)
        }
        guard needsFlush else { return .ready(file) }
        flush(server, through: file.index)
        return .flushing(file)
    }

    /// Called for each chunk that is sent to a client. The last chunk ends the hold.
    package func chunkDelivered(_ chunk: SnapshotRead, of server: Server, to client: ClientReaders.Client) {
        if server.log.clients.isReading(client), isLast(chunk, in: server.log) {
            endSnapshotHold(of: server, for: client)
        } else {
            // The read may have taken longer than the client's timeout.
            server.log.clients.renewRead(by: client, at: now)
        }
    }

    /// Ends the holds of clients that have stopped reading. Called periodically.
    ///
    /// - Parameter isWaiting: returns whether a chunk is being read for a client.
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
