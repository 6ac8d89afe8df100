import FlotillaStorage
import FlotillaWire

/// Something that has happened to a server's log. The host updates metrics, logs the event, or answers clients.
package enum LogEvent {
    case flushed(segments: Int)
    case compacted(removed: Int, written: Int)
    /// A compaction ran out of disk space, and is retried.
    case compactionLacksSpace(StorageError)
    case reclaimStarted
    /// A flush or a compaction could not read a file.
    case readFailed(reason: String)
    /// The log from an index on is no longer kept for the slowest readers, which include these members.
    case readersDropped(from: LogIndex, members: [ServerUID])

    case repairStarted(segment: UInt64)
    case repairFinished(entries: Int)
    /// No member has an entry that is damaged or missing here. If the server needs a replacement, a snapshot of its
    /// own cannot make the entry unnecessary.
    case repairAbandoned(LogIndex, isDamaged: Bool, needsReplacement: Bool)

    /// A snapshot or checkpoint of this server is durable.
    case snapshotWritten(SnapshotFile)
    /// The state machine could not encode its state, or the disk is full.
    case snapshotFailed(at: LogIndex, StorageError)

    case incomingSnapshot(TransferEvent)
}

/// The progress of a snapshot that a server receives.
package enum TransferEvent {
    case started(SnapshotName, replacing: SnapshotName?)
    case chunkWritten(next: SnapshotPosition)
    /// The snapshot is durable. The host must restore the state machine and call `LogStore.install`, even if the
    /// state machine cannot be restored.
    case committed(SnapshotFile, SnapshotMetadata)
    case failed(TransferFailure)
}

/// Why an incoming snapshot is not installed.
package enum TransferFailure {
    /// The transfer has stalled, or the snapshot is no longer available or needed.
    case abandoned
    case notWritten(SnapshotName, StorageError)
    /// The server is being stopped or removed.
    case cancelled(FlotillaError)
}
