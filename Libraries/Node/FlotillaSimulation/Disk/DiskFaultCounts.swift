/// How often each kind of fault has happened on a simulated disk.
package struct DiskFaultCounts: Equatable, Sendable {
    /// The number of fsyncs and synchronous writes that failed.
    package var failedSyncs = 0
    /// The number of writes that failed.
    package var failedWrites = 0
    /// The number of reads that failed.
    package var failedReads = 0
    /// The number of sectors that became unreadable. `lostFiles` counts the files that disappeared.
    package var badSectors = 0
    package var lostFiles = 0
    /// The number of operations on members' segment and snapshot files that were delayed.
    package var lateOperations = 0
    /// The number of operations that failed because the disk was full.
    package var refusedForSpace = 0
    /// The number of times that the disk stalled.
    package var stalls = 0
    /// The number of operations that were in flight when their process exited.
    package var cutOffOperations = 0
    /// The number of power failures.
    package var powerLosses = 0
    /// The number of sectors that a power failure reverted to their durable contents.
    package var lostSectors = 0
    /// The number of sectors that a power failure left partially written.
    package var tornSectors = 0
    /// The number of file creations, renames and removals that a power failure undid.
    package var lostNameChanges = 0
    /// The number of times that the disk was erased.
    package var wipes = 0
    /// The number of bits that were flipped in stored data.
    package var flippedBits = 0
    /// The number of acknowledged writes that were silently undone.
    package var lostWrites = 0
    /// The number of ranges that were overwritten with data meant for another offset.
    package var misdirectedWrites = 0

    /// Whether any stored data was corrupted or lost.
    var hasHarmedFiles: Bool { badSectors + lostFiles + flippedBits + lostWrites + misdirectedWrites > 0 }

    /// Creates a value with all counts set to zero.
    package init() {}
}
