/// Temporary faults that affect only members' own files: segments, snapshots and their temporary files. These faults do
/// not affect the write-ahead log, which is often on a separate disk.
package struct FileTroubles: Equatable, Sendable {
    /// The probability, per thousand, that a read fails.
    package var refusedReads = 0
    /// The probability, per thousand, that an operation is delayed. `lateness` is the longest delay in nanoseconds.
    package var lateOperations = 0
    package var lateness: UInt64 = 0
    /// The probability, per thousand, that an operation that needs disk space fails with ENOSPC.
    package var fullMoments = 0
    /// The probability, per thousand, that the fsync of a directory fails.
    package var refusedNames = 0
    /// Whether every operation that needs disk space fails.
    package var isFull = false

    /// Creates a value with no faults enabled.
    package init() {}
}
