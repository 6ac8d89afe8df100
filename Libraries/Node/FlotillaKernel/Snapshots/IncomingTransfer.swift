import FlotillaConsensus
import FlotillaWire

/// A snapshot that is being received, chunk by chunk, from another member or a client.
package struct IncomingTransfer {
    package internal(set) var name: SnapshotName
    var sender: ServerUID
    /// The position of the chunk that was last requested.
    var position: SnapshotPosition
    /// When that chunk was last requested.
    var askedAt: Instant
    /// When a chunk was last received or written.
    var progressAt: Instant
    /// Whether a chunk is being written.
    var isWriting = false
    var early = EarlyChunks()
    /// Whether the transfer restarts at the first chunk after that, because the sender has changed: the files of two
    /// servers may differ for the same snapshot.
    var mustRestart = false
    /// The client that has sent the chunk which is being written. Its response names the next position.
    var uploader: RequestTicket?
    /// Whether all chunks are written.
    package internal(set) var isWhole = false
    /// The last job that was started before the transfer. An earlier transfer of the same snapshot may have jobs left.
    var lastEarlierJob: UInt64 = 0

    /// Whether a job that writes this snapshot belongs to this transfer, and not to an earlier one.
    func has(job number: UInt64, of snapshot: SnapshotName) -> Bool { snapshot == name && number > lastEarlierJob }
}
