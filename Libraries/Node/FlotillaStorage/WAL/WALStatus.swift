/// The counters and flags of a write-ahead log. The log passes its status to `Handlers.durable`, together with the
/// durability notices.
package struct WALStatus: Equatable, Sendable {
    /// The number of files, including prepared ones.
    package var files = 0
    /// The total size of the log's files in bytes, including prepared files.
    package var liveBytes: UInt64 = 0
    /// The size of the queued entries in bytes, without the batch in flight.
    package var queuedBytes = 0
    /// Whether queued records are waiting for the next log file to be preallocated.
    package var waitingForFile = false
    /// Whether the disk had no space for the next file or for the last batch. The node must reject new commands while
    /// this flag is set. The log continues to fill the prepared files, or truncates them to free space for batches, so
    /// terms and votes can still be written.
    package var diskFull = false
    /// Whether the next file was not preallocated because the log has reached `wal-max-total-bytes`. The node must
    /// reject new commands while this flag is set.
    package var limitReached = false
    /// The number of appended records that are no longer pending: they are durable, or were dropped because their
    /// member is deleted or `lost`.
    package var settled: UInt64 = 0
    /// How many batches became durable since the start.
    package var batches: UInt64 = 0
    /// The number of the newest durable batch. Batch numbers increase by one with each batch, including across
    /// restarts.
    package var lastBatch: UInt64 = 0
    /// How many records became durable since the start.
    package var records: UInt64 = 0
    /// How many bytes became durable since the start, padding included.
    package var bytesWritten: UInt64 = 0
    /// How many durable writes or syncs the log has made since the start.
    package var syncs: UInt64 = 0
    /// How long the last batch took to write and sync, in nanoseconds.
    package var lastSyncNanoseconds: UInt64 = 0
    /// The longest time that a batch has taken since the start, in nanoseconds.
    package var worstSyncNanoseconds: UInt64 = 0

    package init() {}

    mutating func countFiles(at position: WALPosition) {
        files = position.lengths.count
        liveBytes = position.lengths.values.reduce(0, +)
    }
}
