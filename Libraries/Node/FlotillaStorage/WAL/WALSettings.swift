import FlotillaWire

/// How the log makes its writes durable (`wal-sync-method`). Users choose this; a `WALWriteMode` follows from it.
public enum WALSyncMethod: String, Sendable, CaseIterable {
    /// Direct writes that are durable when they return, if the file system supports them; else `datasync`.
    case auto
    /// Each batch is followed by `fdatasync`.
    case datasync
    /// Each batch is followed by `fsync`.
    case sync
    /// Files are opened with `O_DSYNC`. On macOS that is not durable, so it means `datasync` there.
    case oSync = "o_sync"
}

/// The settings of a write-ahead log.
public struct WALSettings: Sendable {
    /// The directory of the log's files.
    public var directory: String
    /// The length of a file in bytes, a multiple of 4096 (`wal-max-size-bytes`).
    public var fileBytes: UInt64 = 64 << 20
    /// The maximum size of all files together, in bytes (`wal-max-total-bytes`).
    public var maxTotalBytes: UInt64 = 8 << 30
    /// How many prepared files the log keeps (`wal-prepared-files`).
    public var preparedFiles = 2
    /// How many full files may wait for a quiet server (`wal-max-files-behind`).
    package var filesBehind = 0
    /// The size of the log's disk; `nil` if it is unknown.
    package var diskBytes: UInt64?
    /// How many bytes of entries recovery loads before it knows which entries are needed.
    package var recoveryBytes = Int.max
    /// The maximum size of a batch in bytes, unless a single entry is longer.
    public var batchBytes = 4 << 20
    /// How writes are made durable (`wal-sync-method`).
    public var syncMethod = WALSyncMethod.auto
    /// The maximum size of a command in bytes (`command-max-bytes`).
    public var commandBytes = Limits.commandBytesDefault

    /// The default settings, for a directory.
    public init(directory: String) { self.directory = directory }

    /// Throws for an invalid setting, and names it as users know it.
    public func validate() throws(StorageError) {
        guard !directory.isEmpty else { throw Self.refusal("wal-data-dir", "is empty") }
        guard commandBytes > 0, commandBytes <= Limits.commandBytesMax else {
            throw Self.refusal("command-max-bytes", "is \(commandBytes), not in 1 ... \(Limits.commandBytesMax)")
        }
        let smallest = smallestFile
        guard fileBytes >= smallest, fileBytes <= WALFormat.fileBytesMax else {
            throw Self.refusal(
                "wal-max-size-bytes",
                "is \(fileBytes), not in \(smallest) ... \(WALFormat.fileBytesMax) (a file must hold "
                    + "\(Limits.walFileEntries) of the longest commands)")
        }
        guard fileBytes % UInt64(WALFormat.blockBytes) == 0 else {
            throw Self.refusal("wal-max-size-bytes", "is \(fileBytes), not a multiple of \(WALFormat.blockBytes)")
        }
        guard preparedFiles >= 1, preparedFiles <= 64 else {
            throw Self.refusal("wal-prepared-files", "is \(preparedFiles), not in 1 ... 64")
        }
        guard batchBytes >= WALFormat.blockBytes, batchBytes <= 64 << 20 else {
            throw Self.refusal("batchBytes", "is \(batchBytes), not in 4096 ... \(64 << 20)")
        }
        guard maxTotalBytes / fileBytes >= UInt64(preparedFiles) + 1 else {
            throw Self.refusal(
                "wal-max-total-bytes", "is \(maxTotalBytes), less than \(preparedFiles + 1) files of \(fileBytes)")
        }
    }

    /// How many files may be prepared, if released ones are reused. The files that wait for a quiet server are released
    /// together when one more is full. All are needed again, and a new file costs a write of its whole length.
    package var maxPreparedFiles: Int {
        preparedFiles + min(maxOptionalFiles, max(preparedFiles, min(filesBehind, 63) + 1))
    }

    /// How many files may be kept only to save work: full files that wait for quiet servers, or released files that wait
    /// for reuse. They take an eighth of the disk at most, so that they cannot displace the data on a small disk.
    package var maxOptionalFiles: Int { diskBytes.map { Int(clamping: $0 / 8 / max(1, fileBytes)) } ?? .max }

    /// The size at which batches and runs of entries are split. It is at most a quarter of a file, so that each fits
    /// into a fresh one behind its checkpoint.
    var batchLimit: Int { min(batchBytes, Int(fileBytes / 4)) }

    private var smallestFile: UInt64 { UInt64(Limits.walFileEntries * (commandBytes + Self.entryOverhead)) }

    /// The minimum length of a file that begins with a checkpoint.
    ///
    /// - Parameters:
    ///   - repeated: the size of the checkpoint's records in bytes.
    ///   - next: the size of the next record that waits for the file, in bytes.
    func leastFileBytes(repeating repeated: Int, next: Int) -> UInt64 {
        let longestBatch = max(batchLimit, max(commandBytes, next) + Self.entryOverhead)
        return min(UInt64(checkpointBytes(of: repeated) + longestBatch), WALFormat.fileBytesMax)
    }

    /// The length for a new file that begins with a checkpoint. The checkpoint takes at most half of it. Otherwise most
    /// of what the log writes would be repetition.
    func fileBytes(repeating repeated: Int, next: Int) -> UInt64 {
        let needed = max(
            2 * UInt64(checkpointBytes(of: repeated)), leastFileBytes(repeating: repeated, next: next))
        guard needed > fileBytes else { return fileBytes }
        // Rounded up to a multiple of `fileBytes`, because only files of equal length can replace each other when they
        // are reused.
        return min((needed + fileBytes - 1) / fileBytes * fileBytes, WALFormat.fileBytesMax)
    }

    /// The size of a checkpoint with these records, including the file header before it and a seal behind it. Each
    /// batch is padded to a full block. Of two consecutive batches, at least one has half of the maximum size.
    private func checkpointBytes(of records: Int) -> Int {
        let batches = 2 * records / batchLimit + 2
        return records + batches * (WALFormat.blockBytes + WALBatchHeader.byteCount) + 2 * WALFormat.blockBytes
    }

    /// What a file needs for a command besides its own bytes: the headers of its entry and record, the padding of its
    /// batch, and a seal.
    private static let entryOverhead =
        CommandPrefix.shortByteCount + 40 + EntryHeader.byteCount + WALRecordEnvelope.byteCount
        + WALEntriesHead.byteCount + 2 * WALFormat.blockBytes

    private static func refusal(_ key: String, _ reason: String) -> StorageError {
        StorageError(.setting, "the setting \(key) \(reason)")
    }
}
