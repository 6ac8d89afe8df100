import FlotillaWire

/// Provides the sizes of log entries, so that a leader can decide how many entries to put into each message.
package protocol LogExtents {
    /// Finds the longest range of entries that starts at `first`, ends at or before `last` and fits into `bytes`. The
    /// range always includes the first entry, however large.
    ///
    /// - Returns: The last index of the range and the range's size in bytes, or `nil` if the first entry must be read
    ///   from disk.
    func extent(from first: LogIndex, through last: LogIndex, bytes: Int) -> (through: LogIndex, bytes: Int)?
}
