import FlotillaStorage

/// Files of a server that are no longer needed.
struct ObsoleteFiles {
    var segments: [UInt64] = []
    var snapshots: [SnapshotFile] = []
}

/// The files that could not be deleted because the disk was full. Some file systems need disk space to delete a file.
struct FailedRemovals {
    /// Invariant: contains no checkpoint, because a restarted server may write a checkpoint of the same name again.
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
