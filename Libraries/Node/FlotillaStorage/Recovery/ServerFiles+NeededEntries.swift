import FlotillaWire

/// Finds the entries of the write-ahead log that a server's files do not replace.
extension ServerFiles {
    /// The snapshot covers the entries between the last segment and this index, and needs none of them.
    var lastDeadIndex: LogIndex {
        guard let snapshot = snapshots.newestSnapshot else { return .zero }
        return snapshot.liveCount == 0 ? snapshot.index : firstUnflushedLiveIndex?.previous ?? .zero
    }

    private var lastSegmentIndex: LogIndex { segments.shown.last?.range.upperBound ?? .zero }

    /// Reads the snapshot's live indexes, if that may raise `lastDeadIndex`.
    mutating func findDeadEntries(using files: AsyncFiles) async {
        guard let snapshot = snapshots.newestSnapshot, max(lastSegmentIndex, lastDeadIndex) < snapshot.index else {
            return
        }
        // After an error, all entries count as live. The server reports the error when it restores the snapshot.
        let live = try? await SnapshotReader.with(snapshot, files: files) { (reader) async throws(StorageError) in
            try await reader.liveIndexes()
        }
        guard let live else { return }
        firstUnflushedLiveIndex =
            live.within(lastSegmentIndex.next, through: snapshot.index).first ?? snapshot.index.next
    }

    /// The first entry of a server's log that is in no valid segment.
    func firstUnflushedIndex(of server: RecoveredServer) -> LogIndex {
        max(server.entries.firstIndex, lastValidIndex(in: server).next)
    }

    /// The first entry that a server needs in memory, now that the whole write-ahead log has been replayed.
    func firstNeededIndex(of server: RecoveredServer) -> LogIndex {
        let first = firstUnflushedIndex(of: server)
        let areSegmentsDead = snapshots.newestSnapshot?.liveCount == 0 && lastSegmentIndex <= lastDeadIndex
        // Truncated entries in segments stay visible until a flush from `first` on hides them.
        return first > lastSegmentIndex || areSegmentsDead ? max(first, lastDeadIndex.next) : first
    }

    /// The end of the last segment that belongs to the server's log. Two logs with the same term at an index are identical up
    /// to that index, so all earlier segments belong to the log too.
    private func lastValidIndex(in server: RecoveredServer) -> LogIndex {
        let limit = base.lastIndex
        let slice = segments.shown.last { slice in
            let end = slice.range.upperBound
            // If invalid segments follow, an entry must remain whose flush hides them.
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
