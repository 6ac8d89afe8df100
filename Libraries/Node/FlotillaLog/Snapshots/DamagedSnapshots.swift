import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// The snapshots of a server that could not be read.
package struct DamagedSnapshots {
    /// The minimum time between two replacements. The disk may be unable to read the replacement, too.
    private static let replacementInterval = Duration.seconds(30)

    /// Invariant: these files are offered to no member.
    package private(set) var corruptFiles: [SnapshotFile] = []
    /// Whether the newest snapshot must be written again, even at the same index.
    package private(set) var needsReplacement = false
    private var replacedAt: Instant?

    func contains(_ file: SnapshotFile) -> Bool { corruptFiles.contains(file) }

    /// - Parameter isCorrupt: whether the file's bytes are wrong. If the disk only refused a read, a later read may
    ///   succeed.
    /// - Returns: whether a replacement has become due.
    mutating func record(_ file: SnapshotFile, of snapshots: SnapshotSet, isCorrupt: Bool, at now: Instant) -> Bool {
        let isNewest = file == snapshots.newestSnapshot
        if isNewest, let replacedAt, now < replacedAt + Self.replacementInterval { return false }
        if isCorrupt { corruptFiles = corruptFiles.filter { $0 != file && snapshots.snapshots.contains($0) } + [file] }
        guard isNewest else { return false }
        replacedAt = now
        needsReplacement = true
        return true
    }

    mutating func snapshotWritten(at index: LogIndex) {
        needsReplacement = false
        corruptFiles.removeAll { $0.index == index }
    }
}
