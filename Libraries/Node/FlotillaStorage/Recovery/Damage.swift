import FlotillaWire

/// A damaged place in a file: the bytes were durable once, and are no longer what was written.
public struct Damage: Equatable, Sendable, CustomStringConvertible {
    /// What is damaged.
    public enum Kind: String, Sendable, CaseIterable {
        /// The file's own header.
        case fileHeader = "file header"
        /// The file is shorter or longer than its header says.
        case fileLength = "file length"
        /// A file is missing.
        case fileMissing = "missing file"
        /// The header of a batch, so that its length is unknown.
        case batchHeader = "batch header"
        /// A batch that is right in itself but does not continue the previous one.
        case batchChain = "batch chain"
        /// Batches are missing that were written, as a later file shows.
        case batchesMissing = "missing batches"
        /// The envelope of a record. The rest of its batch can't be read.
        case recordEnvelope = "record envelope"
        /// The payload of a record other than entries.
        case recordPayload = "record"
        /// The header of an entry. The rest of its record can't be read.
        case entryHeader = "entry header"
        /// The body of an entry. Its header is right, so it is known which entry this is.
        case entryBody = "entry body"
        /// The index of a segment, so that its entries can't be located.
        case segmentIndex = "segment index"
        /// A part of a file that could be repaired from the rest of the file. No data is lost.
        case mended = "part that could be made good"
        /// Unused bytes that are not zero. No data is lost.
        case padding = "padding"
        /// Entries that don't continue their server's log.
        case gap = "gap in a log"
        /// The last entries of a log. No file has them, and no record says that they were truncated.
        case endMissing = "missing end of a log"
        /// A record of a server that was never created.
        case unknownServer = "record of an unknown server"
        /// A snapshot that replaced a part of the log. It is missing or can't be read.
        case snapshotMissing = "missing snapshot"
        /// A block of a snapshot. The rest of the snapshot can't be read.
        case snapshotBlock = "block of a snapshot"
        /// The directory of a server.
        case directory
        /// The end block of a snapshot, which shows that the snapshot is whole.
        case snapshotEnd = "end of a snapshot"
    }

    /// The file's path.
    public let file: String
    /// The offset in the file at which the damage begins.
    public let offset: UInt64
    /// The number of damaged bytes; 0 if unknown.
    public let length: UInt64
    /// What is damaged.
    public let kind: Kind
    /// The affected server; `nil` if there is none or if it is unknown.
    public let server: ServerUID?
    /// The affected entries, if known.
    public let entries: ClosedRange<LogIndex>?

    /// Whether the disk refused to read the data. It may be undamaged, and readable at the next start.
    public let isRefusal: Bool

    public init(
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
    public var isHarmless: Bool { kind == .padding || kind == .mended }

    /// Whether data is missing that may be in another file that can't be read.
    var isAbsence: Bool { kind == .gap || kind == .endMissing || kind == .snapshotMissing }

    /// One line for people.
    public var description: String {
        var text = "\(file) at offset \(offset): \(kind.rawValue)"
        if isRefusal { text += " that the disk can't read" }
        if let server { text += ", member \(server)" }
        if let entries { text += ", entries \(entries.lowerBound) to \(entries.upperBound)" }
        return text
    }
}
