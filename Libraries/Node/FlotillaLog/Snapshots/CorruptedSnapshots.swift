import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// Tracks the snapshots of a member that are corrupted or could not be read.
package struct CorruptedSnapshots {
    /// The minimum interval between two rewrites of an unreadable snapshot. The limit prevents a loop when the disk
    /// cannot read the rewritten snapshot either.
    private static let replacementInterval = Duration.seconds(30)

    /// The snapshots that are known to be corrupted. Invariant: these snapshots are never offered to another member.
    package private(set) var corruptFiles: [SnapshotFile] = []
    /// Whether the newest snapshot must be written again, even at the same index.
    package private(set) var needsReplacement = false
    /// Whether a job is checking a snapshot of the member.
    var isVerifying = false
    private var replacedAt: Instant?

    func contains(_ file: SnapshotFile) -> Bool { corruptFiles.contains(file) }

    /// Records that a snapshot could not be read.
    ///
    /// - Parameter isCorrupt: Whether the file's contents are corrupted. After a mere I/O error, a later read may
    ///   succeed.
    /// - Returns: Whether a replacement snapshot must now be written.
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
