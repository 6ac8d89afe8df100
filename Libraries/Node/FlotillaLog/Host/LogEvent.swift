import FlotillaStorage
import FlotillaWire

/// An event in a member's log storage. The `LogHost` reacts by updating metrics, writing a log message or responding to
/// clients.
package enum LogEvent {
    case flushed(segments: Int)
    case compacted(removed: Int, written: Int)
    /// A compaction ran out of disk space, and is retried.
    case compactionLacksSpace(StorageError)
    case reclaimStarted
    /// A flush or a compaction could not read a file.
    case readFailed(reason: String)
    /// The log entries from this index on are no longer retained for the slowest readers. `members` lists the affected
    /// members that were receiving a snapshot.
    case readersDropped(from: LogIndex, members: [ServerUID])

    case repairStarted(segment: UInt64)
    case repairFinished(entries: Int)
    /// A repair was abandoned, because no other member has the corrupted or missing entry at this index.
    /// `needsReplacement` is `true` if a new local snapshot cannot make the entry obsolete, so that this member must be
    /// replaced.
    case repairAbandoned(LogIndex, isCorrupted: Bool, needsReplacement: Bool)

    /// A snapshot or checkpoint that this member wrote has become durable.
    case snapshotWritten(SnapshotFile)
    /// A snapshot could not be written, because the state machine could not encode its state or the disk is full.
    case snapshotFailed(at: LogIndex, StorageError)

    /// The check of an existing snapshot has ended, with the error if the snapshot could not be read.
    case snapshotVerified(SnapshotFile, StorageError?)
    case incomingSnapshot(TransferEvent)
}

/// An event in the transfer of a snapshot that a member is receiving.
package enum TransferEvent {
    case started(SnapshotName, replacing: SnapshotName?)
    case chunkWritten(next: SnapshotPosition)
    /// The snapshot is durable. The host must restore the state machine and call `LogStore.install`, even if the
    /// state machine cannot be restored.
    case committed(SnapshotFile, SnapshotMetadata)
    case failed(TransferFailure)
}

/// The reason why an incoming snapshot was not installed.
package enum TransferFailure {
    /// The transfer has stalled, or the snapshot is no longer available or needed.
    case abandoned
    case notWritten(SnapshotName, StorageError)
    /// The member is being stopped or removed.
    case cancelled(FlotillaError)
}
