import FlotillaWire

/// The snapshots and checkpoints of one member.
///
/// A snapshot is the state of the member's state machine at one index, together with the client sessions. The snapshot
/// replaces the Raft log up to that index, except for the entries that the state machine still needs. The indexes of
/// those entries are the snapshot's *live indexes*, and compaction keeps those entries in the `SegmentSet`. A
/// checkpoint has the same contents, but allows no log entries to be deleted until it is promoted to a snapshot. It is
/// unrelated to the checkpoint at the start of a write-ahead log file.
///
/// `SnapshotWriter` writes the files, `SnapshotReader` reads them, and `SnapshotReceiver` receives them from other
/// nodes.
///
/// The set is a value type. Its owner updates the set after each background job on the files.
package struct SnapshotSet: Sendable, Equatable {
    /// The maximum number of checkpoints to keep that are newer than the newest snapshot.
    package static let maxCheckpoints = 10

    /// The directory of the files.
    package let directory: SnapshotDirectory
    /// All snapshots that are not known to be corrupted, in ascending order of index and term.
    package private(set) var snapshots: [SnapshotFile] = [] {
        didSet {
            newestIndex = snapshots.last?.index ?? .zero
            newestBytes = snapshots.last?.bytes ?? 0
        }
    }
    /// The last index and the file size of the newest snapshot; zero without a snapshot. The values are cached, because
    /// they are read for every command.
    package private(set) var newestIndex = LogIndex.zero
    package private(set) var newestBytes: UInt64 = 0
    /// All checkpoints that are not known to be corrupted, in ascending order of index and term.
    package private(set) var checkpoints: [SnapshotFile] = []
    /// The corrupted snapshots and checkpoints, in ascending order of index and term. It is unknown which log entries
    /// these files need.
    package private(set) var corrupted: [SnapshotFile] = []

    package init(directory: SnapshotDirectory) { self.directory = directory }

    /// Returns a copy of the set in which the directory and all files have the cluster ID `cluster`. Used once recovery
    /// has found the ID.
    package func belonging(to cluster: ClusterID) -> SnapshotSet {
        let owner = SnapshotDirectory(path: directory.path, server: directory.server, cluster: cluster)
        var set = SnapshotSet(directory: owner)
        set.snapshots = snapshots.map { $0.moved(to: owner) }
        set.checkpoints = checkpoints.map { $0.moved(to: owner) }
        set.corrupted = corrupted.map { $0.moved(to: owner) }
        return set
    }

    /// The newest snapshot, from which the member restores its state at startup.
    package var newestSnapshot: SnapshotFile? { snapshots.last }

    /// Returns the newest checkpoint at or below `index`. That checkpoint can be promoted to a snapshot once no entry
    /// up to `index` is needed.
    package func newestCheckpoint(atOrBelow index: LogIndex) -> SnapshotFile? {
        checkpoints.last { $0.index <= index }
    }

    /// Adds a file that was written, received or promoted, replacing any file with the same name.
    package mutating func insert(_ file: SnapshotFile) {
        remove([file])
        switch file.kind {
        case .snapshot: Self.insert(file, into: &snapshots)
        case .checkpoint: Self.insert(file, into: &checkpoints)
        }
    }

    /// Adds a corrupted file.
    mutating func insertCorrupted(_ file: SnapshotFile) {
        remove([file])
        Self.insert(file, into: &corrupted)
    }

    /// Removes files from the set after they were deleted, or were renamed by a promotion.
    package mutating func remove(_ files: [SnapshotFile]) {
        for file in files {
            snapshots.removeAll { $0.name == file.name }
            checkpoints.removeAll { $0.name == file.name }
            corrupted.removeAll { $0.name == file.name }
        }
    }

    private static func insert(_ file: SnapshotFile, into list: inout [SnapshotFile]) {
        let place = list.firstIndex { ($0.index, $0.term) > (file.index, file.term) } ?? list.endIndex
        list.insert(file, at: place)
    }
}

// MARK: - Obsolete files

extension SnapshotSet {
    /// Returns the files that can be deleted: all snapshots except the newest, the checkpoints and corrupted files that
    /// the newest snapshot covers, and any newer checkpoints in excess of `maxCheckpoints`.
    ///
    /// - Parameter inUse: files that are being read. The result never contains these files.
    package func obsolete(keeping inUse: [SnapshotFile] = []) -> [SnapshotFile] {
        guard let newest = newestSnapshot else { return surplus(of: checkpoints, above: .zero, keeping: inUse) }
        let superseded =
            Array(snapshots.dropLast()) + corrupted.filter { $0.index <= newest.index }
            + checkpoints.filter { $0.index <= newest.index }
        let above = checkpoints.filter { $0.index > newest.index }
        return superseded.filter { !inUse.contains($0) } + surplus(of: above, above: newest.index, keeping: inUse)
    }

    /// Returns the checkpoints to delete so that at most `maxCheckpoints` remain. Checkpoints in `inUse` are never
    /// chosen.
    private func surplus(
        of checkpoints: [SnapshotFile], above floor: LogIndex, keeping inUse: [SnapshotFile]
    ) -> [SnapshotFile] {
        var rest = checkpoints
        var surplus: [SnapshotFile] = []
        while rest.count > Self.maxCheckpoints, let place = leastMissed(in: rest, above: floor, keeping: inUse) {
            surplus.append(rest.remove(at: place))
        }
        return surplus
    }

    /// Returns the position of the next checkpoint to delete: the checkpoint whose removal leaves the smallest gap
    /// relative to its distance from the newest checkpoint. Recent checkpoints therefore stay close together, and older
    /// checkpoints become sparser. The newest checkpoint is never chosen.
    private func leastMissed(
        in checkpoints: [SnapshotFile], above floor: LogIndex, keeping inUse: [SnapshotFile]
    ) -> Int? {
        guard let newest = checkpoints.last else { return nil }
        var best: (place: Int, gap: UInt128, age: UInt128)?
        for place in checkpoints.indices.dropLast() where !inUse.contains(checkpoints[place]) {
            let before = place == 0 ? floor : checkpoints[place - 1].index
            let gap = UInt128(checkpoints[place + 1].index.rawValue - before.rawValue)
            let age = UInt128(newest.index.rawValue - checkpoints[place].index.rawValue)
            // Compare `gap / age` with the best ratio so far by cross-multiplying. The product of two 64-bit indexes
            // can't overflow 128 bits.
            if let best, gap * best.age >= best.gap * age { continue }
            best = (place, gap, age)
        }
        return best?.place
    }
}
