/// The state of a write-ahead log in numbers. The log passes it along with its notices.
public struct WALStatus: Equatable, Sendable {
    /// The number of files, including prepared ones.
    public var files = 0
    /// The size of these files in bytes.
    public var liveBytes: UInt64 = 0
    /// The size of the queued entries in bytes, without the batch in flight.
    public var queuedBytes = 0
    /// Whether queued records wait for a file to be prepared.
    public var waitingForFile = false
    /// Whether the disk had no space for the next file or for the last batch. Reject new commands while this is set.
    /// The log still fills the files that are prepared, or truncates them to make space for batches, so terms and votes
    /// get through.
    public var diskFull = false
    /// Whether the next file was not prepared because `wal-max-total-bytes` is reached. Reject new commands, as for
    /// `diskFull`.
    public var limitReached = false
    /// How many appended records are settled: durable, or dropped because their server is deleted or lost.
    public var settled: UInt64 = 0
    /// How many batches became durable since the start.
    public var batches: UInt64 = 0
    /// The number of the newest durable batch. Numbers rise by one from batch to batch, also across restarts.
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
