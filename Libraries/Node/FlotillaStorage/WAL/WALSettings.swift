import FlotillaWire

/// The user's setting for how the write-ahead log makes its writes durable (`wal-sync-method`). The actual
/// `WALWriteMode` is derived from this setting.
public enum WALSyncMethod: String, Sendable, CaseIterable {
    /// Uses direct I/O with writes that are durable when they return, if the file system supports that. Otherwise
    /// behaves like `datasync`.
    case auto
    /// Each batch is followed by `fdatasync`.
    case datasync
    /// Each batch is followed by `fsync`.
    case sync
    /// Files are opened with `O_DSYNC`. On macOS, where `O_DSYNC` does not make writes durable, this case behaves like
    /// `datasync`.
    case oSync = "o_sync"
}

/// The settings of a write-ahead log.
package struct WALSettings: Sendable {
    /// The directory of the log's files.
    package var directory: String
    /// The length of a file in bytes, a multiple of 4096 (`wal-max-size-bytes`).
    package var fileBytes: UInt64 = 64 << 20
    /// The maximum size of all files together, in bytes (`wal-max-total-bytes`).
    package var maxTotalBytes: UInt64 = 8 << 30
    /// The number of preallocated files that the log keeps ready (`wal-prepared-files`).
    package var preparedFiles = 2
    /// The number of full files that can accumulate before the node also flushes members that have written few entries
    /// (`wal-max-files-behind`).
    package var filesBehind = 0
    /// The size of the log's disk; `nil` if it is unknown.
    package var diskBytes: UInt64?
    /// The maximum number of entry bytes that recovery loads in its first pass, before it knows which entries are
    /// needed.
    package var recoveryBytes = Int.max
    /// The maximum size of a batch in bytes, unless a single entry is longer.
    package var batchBytes = 4 << 20
    /// How writes are made durable (`wal-sync-method`).
    package var syncMethod = WALSyncMethod.auto
    /// The maximum size of a command in bytes (`command-max-bytes`).
    package var commandBytes = Limits.commandBytesDefault

    /// Creates the default settings for a write-ahead log in `directory`.
    package init(directory: String) { self.directory = directory }

    /// Throws if a setting is invalid. The error message uses the name of the user-facing setting.
    package func validate() throws(StorageError) {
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

    /// The maximum number of prepared files, including released files that are kept for reuse.
    ///
    /// Up to `filesBehind` full files accumulate because of members that write little, and these files are released
    /// together when one more file is full. The log will need that many files again, and reusing a file avoids writing
    /// a whole new file.
    package var maxPreparedFiles: Int {
        preparedFiles + min(maxOptionalFiles, max(preparedFiles, min(filesBehind, 63) + 1))
    }

    /// The maximum number of files that are kept only as an optimization: full files whose flush is postponed for
    /// members that write little, or released files that await reuse. The limit is an eighth of the disk, so that these
    /// files can't use up the space for data on a small disk.
    package var maxOptionalFiles: Int { diskBytes.map { Int(clamping: $0 / 8 / max(1, fileBytes)) } ?? .max }

    /// The size at which batches and runs of entries are split. The limit is at most a quarter of a file, so that any
    /// batch fits into a new file after the file's checkpoint.
    var batchLimit: Int { min(batchBytes, Int(fileBytes / 4)) }

    private var smallestFile: UInt64 { UInt64(Limits.walFileEntries * (commandBytes + Self.entryOverhead)) }

    /// Returns the minimum length of a new file, which must hold its checkpoint (the copy of the node's state) and the
    /// longest possible batch.
    ///
    /// - Parameters:
    ///   - repeated: the size of the checkpoint's records in bytes.
    ///   - next: the size of the next record that waits for the file, in bytes.
    func leastFileBytes(repeating repeated: Int, next: Int) -> UInt64 {
        let longestBatch = max(batchLimit, max(commandBytes, next) + Self.entryOverhead)
        return min(UInt64(checkpointBytes(of: repeated) + longestBatch), WALFormat.fileBytesMax)
    }

    /// Returns the length for a new file, such that the file's checkpoint takes at most half of the file. Otherwise the
    /// log would spend most of its writes on repeating checkpoints.
    func fileBytes(repeating repeated: Int, next: Int) -> UInt64 {
        let needed = max(
            2 * UInt64(checkpointBytes(of: repeated)), leastFileBytes(repeating: repeated, next: next))
        guard needed > fileBytes else { return fileBytes }
        // Round up to a multiple of `fileBytes`, because a released file can be reused only for a new file of the same
        // length.
        return min((needed + fileBytes - 1) / fileBytes * fileBytes, WALFormat.fileBytesMax)
    }

    /// Returns an upper bound on the file space for a checkpoint (the copy of the node's state at the start of a log
    /// file) with `records` bytes of records. The bound includes the file header, a final empty batch, and each batch's
    /// padding to a full block. The number of batches is bounded because, of any two consecutive batches, at least one
    /// is half the maximum size or larger.
    private func checkpointBytes(of records: Int) -> Int {
        let batches = 2 * records / batchLimit + 2
        return records + batches * (WALFormat.blockBytes + WALBatchHeader.byteCount) + 2 * WALFormat.blockBytes
    }

    /// The file space that a command needs in addition to its own bytes: the entry and record headers, the batch's
    /// padding, and a final empty batch (a seal).
    private static let entryOverhead =
        CommandPrefix.shortByteCount + 40 + EntryHeader.byteCount + WALRecordEnvelope.byteCount
        + WALEntriesHead.byteCount + 2 * WALFormat.blockBytes

    private static func refusal(_ key: String, _ reason: String) -> StorageError {
        StorageError(.setting, "the setting \(key) \(reason)")
    }
}
