import FlotillaWire

/// The format of segment files, and their names.
///
/// A segment file is written once and never changed. It has four parts:
///
/// | offset | part |
/// | --- | --- |
/// | 0 | a block of 4096 bytes: the `SegmentHeader`, then zeros |
/// | 4096 | the encoded entries, back to back, in ascending order of their indexes |
/// | after the entries | the tail: the `SegmentIndex`, which locates and identifies each entry |
/// | after the tail | a copy of the `SegmentHeader` |
///
/// A reader rejects an unknown major version, and ignores what a newer minor version adds.
package enum SegmentFormat {
    static let major: UInt16 = 1
    static let minor: UInt16 = 0
    /// The offset of the first entry.
    package static let entriesOffset = 4_096
    private static let suffix = ".seg"

    /// Returns the path of a member's directory inside `servers`, the parent directory of all members' directories.
    package static func directory(of uid: ServerUID, in servers: String) -> String { "\(servers)/\(uid)" }

    /// The name of a segment's file: sixteen lower-case hexadecimal digits of its number.
    package static func fileName(_ number: UInt64) -> String {
        let digits = String(number, radix: 16)
        return String(repeating: "0", count: 16 - digits.count) + digits + suffix
    }

    /// Returns the segment number in a file name, or `nil` if the name is not a segment's file name.
    package static func number(ofFile name: String) -> UInt64? {
        guard name.hasSuffix(suffix), name.utf8.count == 20,
            let number = UInt64(name.dropLast(suffix.utf8.count), radix: 16), number > 0, number < UInt64.max,
            fileName(number) == name
        else { return nil }
        return number
    }
}

/// The maximum size of segments.
package struct SegmentLimits: Sendable, Equatable {
    /// The maximum size of the entries in bytes, unless a single entry is longer.
    package var maxBytes: Int
    /// The maximum number of entries (`segment-max-entries`).
    package var maxEntries: Int

    package init(maxBytes: Int = 64 << 20, maxEntries: Int = 32_768) {
        self.maxBytes = maxBytes
        self.maxEntries = maxEntries
    }

    /// Throws if a limit is invalid. The error message uses the name of the user-facing setting.
    package func validate() throws(StorageError) {
        guard maxEntries >= 1, maxEntries <= 1 << 24 else {
            throw StorageError(.setting, "the setting segment-max-entries is \(maxEntries), not in 1 ... \(1 << 24)")
        }
        guard maxBytes >= EntryHeader.byteCount, maxBytes <= 1 << 30 else {
            throw StorageError(
                .setting,
                "the setting segment-max-bytes is \(maxBytes), not in \(EntryHeader.byteCount) ... \(1 << 30)")
        }
    }

    /// The largest limits that the file format allows. Used when entries are copied from existing segments, which may
    /// have been written with other limits, so that the copy is not split.
    static let format = SegmentLimits(maxBytes: 2 << 30, maxEntries: 1 << 24)
}
