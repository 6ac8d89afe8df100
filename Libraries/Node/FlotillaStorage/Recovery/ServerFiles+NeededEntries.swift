import FlotillaWire

/// Finds the entries of the write-ahead log that a member's files do not replace.
extension ServerFiles {
    /// The highest index up to which the unflushed entries are known to be unnecessary: the snapshot covers all entries
    /// between the last segment and this index, and needs none of them.
    var lastDeadIndex: LogIndex {
        guard let snapshot = snapshots.newestSnapshot else { return .zero }
        return snapshot.liveCount == 0 ? snapshot.index : firstUnflushedLiveIndex?.previous ?? .zero
    }

    private var lastSegmentIndex: LogIndex { segments.shown.last?.range.upperBound ?? .zero }

    /// Reads the indexes of the entries that the snapshot needs, if knowing them could increase `lastDeadIndex` and so
    /// let recovery load fewer entries.
    mutating func findDeadEntries(using files: AsyncFiles) async {
        guard let snapshot = snapshots.newestSnapshot, max(lastSegmentIndex, lastDeadIndex) < snapshot.index else {
            return
        }
        // If the snapshot can't be read, assume that all entries are needed. The member reports the error when it
        // restores the snapshot.
        let live = try? await SnapshotReader.with(snapshot, files: files) { (reader) async throws(StorageError) in
            try await reader.liveIndexes()
        }
        guard let live else { return }
        firstUnflushedLiveIndex =
            live.within(lastSegmentIndex.next, through: snapshot.index).first ?? snapshot.index.next
    }

    /// Returns the first index of the member's Raft log whose entry is not in a valid segment.
    func firstUnflushedIndex(of server: RecoveredServer) -> LogIndex {
        max(server.entries.firstIndex, lastValidIndex(in: server).next)
    }

    /// Returns the first index whose entry the member needs in memory. Call this method only after the whole
    /// write-ahead log has been replayed.
    func firstNeededIndex(of server: RecoveredServer) -> LogIndex {
        let first = firstUnflushedIndex(of: server)
        let areSegmentsDead = snapshots.newestSnapshot?.liveCount == 0 && lastSegmentIndex <= lastDeadIndex
        // If the segments contain truncated entries, load all entries from `first` on, even unneeded entries. The
        // truncated entries stay visible in the segment files until a flush that starts at `first` hides them.
        return first > lastSegmentIndex || areSegmentsDead ? max(first, lastDeadIndex.next) : first
    }

    /// Returns the last index of the last segment that matches the member's Raft log. Two logs with the same term at an
    /// index are identical up to that index, so all earlier segments match too.
    private func lastValidIndex(in server: RecoveredServer) -> LogIndex {
        let limit = base.lastIndex
        let slice = segments.shown.last { slice in
            let end = slice.range.upperBound
            // If invalid segments follow this segment, accept it only if at least one later entry remains unflushed.
            // The flush of that entry will hide the invalid segments.
            guard end >= slice.segment.denseFrom, end <= limit,
                end == lastSegmentIndex || end < server.entries.lastIndex,
                let term = slice.segment.termRuns.last(where: { $0.first <= end })?.term
            else { return false }
            return server.term(at: end) == term
        }
        return slice?.range.upperBound ?? .zero
    }
}

extension ServersDirectory.Contents {
    func firstNeededIndex(of server: RecoveredServer) -> LogIndex {
        servers[server.creation.uid]?.firstNeededIndex(of: server) ?? server.entries.firstIndex
    }
}
