import Synchronization

/// Tells a `PosixFileSystem` how fast to fill a new write-ahead log file with zeros.
///
/// At full speed, filling a file saturates the disk and delays every sync of the log. While the log has a prepared file
/// in reserve, the zeros are therefore written in short bursts with pauses. The log's thread sets the pace, and the
/// thread that fills the file reads it before each write.
package final class ZeroFillPace: Sendable {
    /// The size of a write at full speed, which is the largest size.
    static let urgentBytes = 1 << 20
    /// The maximum pause, so that a stalled disk does not prolong the job further.
    private static let longestPause: UInt64 = 20_000_000

    private let urgent = Atomic(true)
    private let writes = Atomic<UInt64>(0)

    package init() {}

    /// Whether the file is needed soon. Initially `true`.
    package var isUrgent: Bool {
        get { urgent.load(ordering: .relaxed) }
        set { urgent.store(newValue, ordering: .relaxed) }
    }

    /// The number of completed writes of zeros. Filling a file is one file operation, which may take minutes on a slow
    /// disk, so only this number shows that the disk makes progress.
    package var completedWrites: UInt64 { writes.load(ordering: .relaxed) }

    func noteWrite() { writes.wrappingAdd(1, ordering: .relaxed) }

    /// The size of the next write, in bytes.
    var nextWriteBytes: Int { isUrgent ? Self.urgentBytes : AsyncFiles.burstBytes }

    /// Returns how long to pause after a write that took `nanoseconds`. A file that is not urgent gets a quarter of the
    /// disk's time.
    func pause(after nanoseconds: UInt64) -> UInt64 { isUrgent ? 0 : min(3 * nanoseconds, Self.longestPause) }
}
