import FlotillaWire

/// A report of corruption in a file: bytes that were once durable no longer match what was written.
package struct Corruption: Equatable, Sendable, CustomStringConvertible {
    /// The part of a file that is corrupted or missing.
    package enum Kind: String, Sendable, CaseIterable {
        /// The file's header is corrupted.
        case fileHeader = "file header"
        /// The file is shorter or longer than its header says.
        case fileLength = "file length"
        /// A file is missing.
        case fileMissing = "missing file"
        /// The header of a write-ahead log batch is corrupted, so the batch's length is unknown.
        case batchHeader = "batch header"
        /// A write-ahead log batch is intact, but does not refer to the checksum of the previous batch.
        case batchChain = "batch chain"
        /// Batches are missing from a write-ahead log file, although a later file shows that they were written.
        case batchesMissing = "missing batches"
        /// The header (envelope) of a write-ahead log record is corrupted, so the rest of the record's batch can't be
        /// read.
        case recordEnvelope = "record envelope"
        /// The payload of a write-ahead log record is corrupted. Corruption of individual log entries has its own
        /// cases.
        case recordPayload = "record"
        /// The header of a log entry is corrupted. In the write-ahead log, the later entries of the same record can't
        /// be read.
        case entryHeader = "entry header"
        /// The body of a log entry is corrupted. The entry's header is intact, so its index and term are known.
        case entryBody = "entry body"
        /// The index of a segment is corrupted, so the segment's entries can't be located.
        case segmentIndex = "segment index"
        /// A corrupted part of a file that could be reconstructed from the rest of the file. No data is lost.
        case mended = "part that could be made good"
        /// Unused bytes that are not zero. No data is lost.
        case padding = "padding"
        /// Entries are missing from the middle of a member's Raft log, or are out of sequence.
        case gap = "gap in a log"
        /// The last entries of a Raft log are missing: no file contains them, and no record says that they were
        /// truncated.
        case endMissing = "missing end of a log"
        /// The write-ahead log has a record of a member whose creation it has not recorded.
        case unknownServer = "record of an unknown server"
        /// A snapshot that replaced a part of the Raft log is missing or can't be read.
        case snapshotMissing = "missing snapshot"
        /// A block of a snapshot is corrupted, so the rest of the snapshot can't be read.
        case snapshotBlock = "block of a snapshot"
        /// A member's directory can't be read.
        case directory
        /// A snapshot's end block, which proves that the snapshot is complete, is corrupted or missing.
        case snapshotEnd = "end of a snapshot"
    }

    /// The file's path.
    package let file: String
    /// The offset in the file at which the corruption begins.
    package let offset: UInt64
    /// The number of corrupted bytes; 0 if unknown.
    package let length: UInt64
    /// The part of the file that is corrupted or missing.
    package let kind: Kind
    /// The affected member; `nil` if no member is affected or the member is unknown.
    package let server: ServerUID?
    /// The affected entries, if known.
    package let entries: ClosedRange<LogIndex>?

    /// Whether the disk returned a read error for the data. The data may be intact, and may be readable at the next
    /// startup.
    package let isRefusal: Bool

    package init(
        file: String, offset: UInt64, length: UInt64 = 0, kind: Kind, server: ServerUID? = nil,
        entries: ClosedRange<LogIndex>? = nil, isRefusal: Bool = false
    ) {
        self.isRefusal = isRefusal
        self.file = file
        self.offset = offset
        self.length = length
        self.kind = kind
        self.server = server
        self.entries = entries
    }

    /// Whether no data is lost.
    package var isHarmless: Bool { kind == .padding || kind == .mended }

    /// Whether this report describes missing data, which may exist in another file that can't be read.
    var isAbsence: Bool { kind == .gap || kind == .endMissing || kind == .snapshotMissing }

    /// A one-line, human-readable description.
    package var description: String {
        var text = "\(file) at offset \(offset): \(kind.rawValue)"
        if isRefusal { text += " that the disk can't read" }
        if let server { text += ", member \(server)" }
        if let entries { text += ", entries \(entries.lowerBound) to \(entries.upperBound)" }
        return text
    }
}
