import FlotillaWire

/// The format of snapshot files, and their temporary names. A reader rejects an unknown major version, and ignores what
/// a newer minor version adds to the metadata.
///
/// A file is a header, the metadata, blocks without padding between them, and an end block, which must be the last
/// bytes of the file. A file without a valid end block is not a valid snapshot.
///
/// The blocks are in the order of their kinds: first the indexes of the log entries that the state machine still needs
/// (the live indexes), so that they can be read without the state, then the sessions, then the state of the state
/// machine. All numbers are little-endian.
enum SnapshotFormat {
    static let major: UInt16 = 1
    static let minor: UInt16 = 0
    /// The maximum size of a block's payload.
    static let pieceBytesMax = (16 << 20) + (64 << 10)
    /// The maximum size of the metadata. The metadata of a cluster with fifteen members and the longest possible names
    /// needs less than a quarter of this size.
    static let metadataBytesMax = 64 << 10
    /// The maximum length of a file.
    static let fileBytesMax: UInt64 = 1 << 40
    /// The minimum length of a file.
    static let fileBytesMin = UInt64(SnapshotHeader.byteCount + SnapshotEnd.byteCount)
    /// The maximum size of one read or write.
    static let transferBytes = 1 << 20
    /// The suffix of unfinished files.
    static let temporarySuffix = ".tmp"

    /// Returns the temporary file name that a snapshot from another node has until it is complete and verified.
    static func incomingName(_ index: LogIndex, _ term: Term) -> String {
        "incoming-\(digits(index.rawValue))-\(digits(term.rawValue))" + temporarySuffix
    }

    /// Whether this is the name of an unfinished snapshot.
    static func isUnfinished(_ name: String) -> Bool {
        name.hasSuffix(temporarySuffix)
            && (name.hasPrefix("incoming-") || SnapshotKind.allCases.contains { name.hasPrefix("\($0)-") })
    }

    /// Formats a number as sixteen lower-case hexadecimal digits.
    static func digits(_ number: UInt64) -> String {
        let digits = String(number, radix: 16)
        return String(repeating: "0", count: 16 - digits.count) + digits
    }
}
