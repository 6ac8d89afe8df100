import FlotillaStorage

/// Limits the entries that wait for the write-ahead log to what its disk can store.
///
/// The log writes records in order. Entries that never fit would block the later records that free disk space.
struct LogBacklog {
    private var bytes = 0
    private var limit = Int.max
    private var bytesWritten: UInt64 = 0

    var isFull: Bool { bytes > limit }

    mutating func add(_ count: Int) { bytes &+= count }

    /// Each entry needs space in the log and in a segment. One file of the log is already allocated.
    mutating func setLimit(freeBytes: Int?, fileBytes: Int) { limit = freeBytes.map { $0 / 2 + fileBytes / 2 } ?? .max }

    /// - Parameter isIdle: whether the log has completed all records.
    mutating func note(_ status: WALStatus, isIdle: Bool) {
        bytes = isIdle ? 0 : max(0, bytes - Int(clamping: status.bytesWritten &- bytesWritten))
        bytesWritten = status.bytesWritten
    }
}
