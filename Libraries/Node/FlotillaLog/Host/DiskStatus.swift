/// The state of the node's WAL and disk space.
package struct DiskStatus {
    /// Whether the WAL has reached its size limit.
    let isWALAtLimit: Bool
    /// Whether the WAL can write nothing until it has a new file.
    let isWALBlocked: Bool
    /// Whether free disk space is so low that members must reclaim as much space as they can.
    let isTight: Bool
    /// The disk space that is reserved for snapshots and compactions.
    let reserveBytes: Int
    /// The size of all entries that the node has applied since it started.
    let appliedBytes: Int

    package init(isWALAtLimit: Bool, isWALBlocked: Bool, isTight: Bool, reserveBytes: Int, appliedBytes: Int) {
        self.isWALAtLimit = isWALAtLimit
        self.isWALBlocked = isWALBlocked
        self.isTight = isTight
        self.reserveBytes = reserveBytes
        self.appliedBytes = appliedBytes
    }
}
