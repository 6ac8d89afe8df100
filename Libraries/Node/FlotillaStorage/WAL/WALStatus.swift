/// The counters and flags of a write-ahead log. The log passes its status to `Handlers.durable`, together with the
/// durability notices.
public struct WALStatus: Equatable, Sendable {
    /// The number of files, including prepared ones.
    public var files = 0
    /// The total size of the log's files in bytes, including prepared files.
    public var liveBytes: UInt64 = 0
    /// The size of the queued entries in bytes, without the batch in flight.
    public var queuedBytes = 0
    /// Whether queued records are waiting for the next log file to be preallocated.
    public var waitingForFile = false
    /// Whether the disk had no space for the next file or for the last batch. The node must reject new commands while
    /// this flag is set. The log continues to fill the prepared files, or truncates them to free space for batches, so
    /// terms and votes can still be written.
    public var diskFull = false
    /// Whether the next file was not preallocated because the log has reached `wal-max-total-bytes`. The node must
    /// reject new commands while this flag is set.
    public var limitReached = false
    /// The number of appended records that are no longer pending: they are durable, or were dropped because their
    /// member is deleted or `lost`.
    public var settled: UInt64 = 0
    /// How many batches became durable since the start.
    public var batches: UInt64 = 0
    /// The number of the newest durable batch. Batch numbers increase by one with each batch, including across
    /// restarts.
    public var lastBatch: UInt64 = 0
    /// How many records became durable since the start.
    public var records: UInt64 = 0
    /// How many bytes became durable since the start, padding included.
    public var bytesWritten: UInt64 = 0
    /// How many durable writes or syncs the log has made since the start.
    public var syncs: UInt64 = 0
    /// How long the last batch took to write and sync, in nanoseconds.
    public var lastSyncNanoseconds: UInt64 = 0
    /// The longest time that a batch has taken since the start, in nanoseconds.
    public var worstSyncNanoseconds: UInt64 = 0

    public init() {}

    mutating func countFiles(at position: WALPosition) {
        files = position.lengths.count
        liveBytes = position.lengths.values.reduce(0, +)
    }
}
