import FlotillaStorage

/// Limits the size of the entries that are queued for the write-ahead log to the space available on its disk.
///
/// The log writes records in order, so entries that never fit would block the later records that free disk space.
struct LogBacklog {
    private var bytes = 0
    private var limit = Int.max
    private var bytesWritten: UInt64 = 0

    var isFull: Bool { bytes > limit }

    mutating func add(_ count: Int) { bytes &+= count }

    /// Sets the limit to half of the available space, because each entry is stored both in the write-ahead log and in a
    /// segment. The available space includes one preallocated log file.
    mutating func setLimit(freeBytes: Int?, fileBytes: Int) { limit = freeBytes.map { $0 / 2 + fileBytes / 2 } ?? .max }

    /// Subtracts the bytes that the write-ahead log has written since the last call from the backlog.
    ///
    /// - Parameter isIdle: whether the write-ahead log has written all queued records.
    mutating func note(_ status: WALStatus, isIdle: Bool) {
        bytes = isIdle ? 0 : max(0, bytes - Int(clamping: status.bytesWritten &- bytesWritten))
        bytesWritten = status.bytesWritten
    }
}
