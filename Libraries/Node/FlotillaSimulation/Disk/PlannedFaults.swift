/// One-shot faults that make a simulated disk's next fsync, write or read fail.
struct PlannedFaults {
    /// The state in which a failed fsync leaves the unsynced sectors.
    enum Sync {
        /// The sectors stay dirty, so the next fsync writes them.
        case staysDirty
        /// The unsynced sectors are marked clean, so no sync ever writes them.
        case marksClean
    }

    private var sync: Sync?
    private var write: Int32?
    private var read = false

    mutating func planSync(_ fault: Sync) { sync = fault }
    mutating func planWrite(_ errno: Int32) { write = errno }
    mutating func planRead() { read = true }

    /// Returns and clears the fault planned for the next sync.
    mutating func consumeSync() -> Sync? {
        defer { sync = nil }
        return sync
    }

    /// Returns and clears the `errno` planned for the next write.
    mutating func consumeWrite() -> Int32? {
        defer { write = nil }
        return write
    }

    /// Returns whether the next read is planned to fail, and clears that plan.
    mutating func consumeRead() -> Bool {
        defer { read = false }
        return read
    }
}
