/// The advice that `Doctor`, which verifies a data directory, prints with each kind of finding.
enum Advice {
    /// The advice for corruption that has caused no data loss.
    static let harmless = "No data is lost and no repair is needed, but check the disk's health."
    /// The advice for a leftover file that the node deletes at its next startup.
    static let removed = "Nothing needs to be done: the next start removes it."
    /// The advice for data that is missing from the write-ahead log.
    static let log =
        "Keep the files; restore a copy that was made after the node last stopped (never an older copy), or remove "
        + "this node's members from their clusters and add them again with an empty data directory."
    /// The advice for missing or corrupted data of a single member.
    static let server =
        "If a majority of the cluster's voters is intact, start the node: the cluster repairs or replaces the member. "
        + "Otherwise, keep the files, and restore a copy of the member's directory that was made after the node last "
        + "stopped."
    /// The advice for a corrupted state machine checkpoint.
    static let checkpoint = "Remove the file: the member does not need a checkpoint."
    /// The advice for a corrupted snapshot that a newer snapshot has replaced.
    static let superseded = "Remove the file: a newer snapshot has replaced it."
    /// The advice for a missing or corrupted identity file, which records the node that owns a directory.
    static let identity =
        "Restore a copy that was made after the node last stopped, or start the node with an empty data directory."
    /// The advice for a data directory and a write-ahead log that were not last used together.
    static let outdatedCopy = "Use the data directory and the write-ahead log that the node used last."
    /// The advice for an unreadable `SettingsFile`.
    static let settingsFile =
        "Nothing needs to be done: the next start recreates the file, and other nodes supply its contents."
    static let restoresFile = "The next start deletes these restores and copies. Restore them from their backups again."
    /// The advice for a file that belongs to another node.
    static let otherNode = "Put the files of each node back into its own directories."
    /// The advice for a file with an unsupported format version.
    static let version = "Use the release that wrote the file."
    /// The advice for a file that the operating system can't read.
    static let fileSystem = "Check the disk and this user's read permission, then run the doctor again."
    /// The advice for a file that Flotilla did not create.
    static let unknown = "Nothing needs to be done: the node ignores it."
}

extension Corruption.Kind {
    /// A human-readable explanation of this kind of corruption.
    var explanation: String {
        switch self {
        case .fileHeader: "the header is corrupted, or belongs to another file"
        case .fileLength: "the file is shorter or longer than when it was written"
        case .fileMissing: "the file is missing"
        case .batchHeader: "the header of a batch is corrupted, so nothing can be read up to the next intact batch"
        case .batchChain: "the batch does not continue the previous batch: the data between them is missing"
        case .batchesMissing: "batches are missing here that the next file shows to have been written"
        case .recordEnvelope: "the header of a record is corrupted, so the rest of its batch can't be read"
        case .recordPayload: "the contents of a record are corrupted"
        case .entryHeader: "the header of an entry is corrupted"
        case .entryBody: "the body of an entry is corrupted"
        case .segmentIndex: "the index of a segment is corrupted, so its entries can't be found"
        case .mended: "a part of the file is corrupted, but could be reconstructed from the other parts"
        case .padding: "unused bytes are not zero, or a header is corrupted but has an intact copy"
        case .gap: "entries of the Raft log are missing or out of sequence"
        case .endMissing: "the last entries of the member's Raft log are missing"
        case .unknownServer: "a record belongs to a member whose creation is not recorded"
        case .snapshotMissing: "the Raft log was compacted into a snapshot that is missing or can't be read"
        case .snapshotBlock: "a block of the snapshot is corrupted, so the rest of it can't be read"
        case .directory: "the directory can't be read"
        case .snapshotEnd: "the end of the snapshot is corrupted or missing, so the snapshot is incomplete"
        }
    }
}
