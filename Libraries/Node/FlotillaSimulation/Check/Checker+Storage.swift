import FlotillaConsensus
import FlotillaKernel
import FlotillaLog
import FlotillaStorage
import FlotillaWire

/// Gives the checker access to log entries that are no longer in memory. Such entries are either read directly from the
/// simulated disk or covered by a snapshot.
extension Checker {
    /// Returns summaries of a member's entries from `first` up to, but not including, the first entry in its memory
    /// table.
    func linesNotInMemory(of server: HostedServer, on host: Int, from first: LogIndex) -> [LogLine] {
        guard first < server.table.firstIndex else { return [] }
        return lines(
            server.log.segments, on: host, from: first, to: server.table.firstIndex,
            base: server.core.logTerms.baseIndex)
    }

    /// Returns summaries of a recovered member's entries from index 1 up to the start of its memory table. Entries that
    /// no segment contains are returned as `.covered`.
    func storedLines(of server: RecoveredServer, on host: Int) -> [LogLine] {
        let end = server.table.firstIndex
        guard let segments = server.files?.segments else {
            return [LogLine](repeating: .covered, count: Int(end.rawValue) - 1)
        }
        let readable = lines(segments, on: host, from: LogIndex(1), to: end, base: server.snapshot.index)
        guard world.computers[host].isCorrupted else { return readable }
        // Substitute the last durable version for each unreadable entry. A node detects corruption in a segment only
        // when it reads the entry, and until then may still acknowledge an entry that was durable before the simulator
        // corrupted it.
        return readable.enumerated().map { place, line in
            let index = LogIndex(UInt64(place + 1))
            guard line == .covered, index > server.snapshot.index, segments.lookUp(index) != nil else { return line }
            return durable.line(of: server.creation.uid, at: index) ?? line
        }
    }

    /// Checks that a restart did not load entries into the memory table that the member had already flushed to its last
    /// segment.
    func checkLoadedEntries(of server: RecoveredServer, on host: Int) {
        guard !world.computers[host].isCorrupted, let segment = server.files?.segments.segments.last,
            segment.kind == .flushed,
            server.table.contains(segment.last),
            server.termRuns.last(where: { $0.first <= segment.last })?.term == segment.termRuns.last?.term
        else { return }
        world.fail(.bound, "\(server.creation.id) loads entry \(segment.last) at a restart, although a segment has it")
    }

    /// Returns the summary of an entry that is corrupted in a member's segments, taken from the copy that was seen in
    /// any log. A leader can commit such an entry before it detects the corruption.
    func corruptedLine(of server: HostedServer, at index: LogIndex, _ truth: ClusterTruth) -> LogLine? {
        guard index > server.core.logTerms.baseIndex, server.log.segments.lookUp(index) != nil,
            let term = server.core.logTerms.term(at: index)
        else { return nil }
        return truth.entry(at: index, of: term)
    }

    private func lines(
        _ segments: SegmentSet, on host: Int, from first: LogIndex, to end: LogIndex, base: LogIndex
    ) -> [LogLine] {
        guard first < end else { return [] }
        var lines = [LogLine](repeating: .covered, count: end - first)
        let stored = StoredEntries(disk: world.computers[host].disk)
        // Start after the snapshot, because the entries that it covers may have been deleted or superseded.
        var next = max(first, base.next)
        while next < end {
            let entries = stored.entries(of: segments, from: next, through: end.previous)
            for (index, bytes) in entries {
                LogLine.forEachEntry(in: bytes) { lines[index - first] = LogLine($0) }
            }
            next = max(entries.last?.index ?? next, next).next
        }
        return lines
    }
}
