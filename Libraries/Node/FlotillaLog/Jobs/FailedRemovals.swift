import FlotillaStorage

/// Segments and snapshots of a member that are no longer needed and can be deleted.
struct ObsoleteFiles {
    var segments: [UInt64] = []
    var snapshots: [SnapshotFile] = []
}

/// The files that could not be deleted because the disk was full. Some file systems need disk space to delete a file.
struct FailedRemovals {
    /// The files whose deletion must be retried. Invariant: contains no checkpoint, because a restarted member may
    /// write a new checkpoint with the same name.
    @Indirect private var files: ObsoleteFiles?

    var isEmpty: Bool { files == nil }

    mutating func add(_ more: ObsoleteFiles) {
        var all = removeAll()
        all.segments += more.segments
        all.snapshots += more.snapshots.filter { $0.kind == .snapshot }
        files = all
    }

    mutating func removeAll() -> ObsoleteFiles { files.take() ?? ObsoleteFiles() }
}
