import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// A snapshot that another member receives, or a client reads.
struct OutgoingTransfer {
    /// When the snapshot was last offered or requested.
    var at: Instant
    /// The snapshot; `nil` until there is one that can be sent.
    var file: SnapshotFile?
    /// Whether the snapshot can be sent only after a flush, because it needs entries that are only in memory.
    var awaitsFlush = false
    /// When a chunk was last requested; `nil` if none was.
    var askedAt: Instant?
    /// How often the receiver has begun with the first chunk. A receiver with a full disk may do so for ever.
    var beginnings = 0
    var chunks = ChunkStream()
    /// Whether a job has checked all of the snapshot, because the receiver has begun more than once.
    var isVerified = false

    /// Whether the receiver has begun so often that it is no longer waited for.
    var isRepeating: Bool { beginnings > 3 }

    /// The snapshot whose live entries, and the log after it, are kept for a member. A member that has not accepted an
    /// offer within a second is not waited for.
    func pinnedFile(at now: Instant) -> SnapshotFile? {
        askedAt != nil || awaitsFlush || now < at + .seconds(1) ? file : nil
    }
}
