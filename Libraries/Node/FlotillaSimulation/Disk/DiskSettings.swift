import FlotillaStorage

/// The latencies and properties of a simulated disk in the absence of faults.
package struct DiskSettings: Equatable, Sendable {
    /// The duration of a metadata operation, such as listing a directory or opening, closing, renaming, removing or
    /// locking a file.
    package var metadataNanoseconds: ClosedRange<UInt64> = 2_000...40_000
    /// How long a read takes.
    package var readNanoseconds: ClosedRange<UInt64> = 5_000...100_000
    /// How long a write into the cache takes.
    package var writeNanoseconds: ClosedRange<UInt64> = 5_000...60_000
    /// The duration of an fsync, a synchronous write, or filling a file with zeros.
    package var syncNanoseconds: ClosedRange<UInt64> = 50_000...2_000_000
    /// Whether files can be opened for direct I/O. If not, the attempt fails with EINVAL.
    package var takesDirect = true
    /// Whether overwriting needs free space, as on copy-on-write file systems.
    package var copiesOnWrite = false
    /// Whether a power failure may leave a sector half old and half new.
    package var tearsSectors = true

    /// Creates the settings of an ordinary disk.
    package init() {}

    /// The range that the duration of an operation is drawn from.
    func duration(of operation: FileOperation, isDurable: Bool) -> ClosedRange<UInt64> {
        switch operation {
        case .read: readNanoseconds
        case .write: isDurable ? syncNanoseconds : writeNanoseconds
        case .zeroFill, .writeOut, .syncData, .syncAll, .syncDirectory: syncNanoseconds
        case .open, .close, .rename, .remove, .list, .makeDirectory, .removeDirectory, .size, .room, .lock:
            metadataNanoseconds
        }
    }
}
