import FlotillaConsensus
import FlotillaKernel
import FlotillaLog
import FlotillaStorage
import FlotillaWire

/// Handles log entries that are no longer in memory. They are read straight from the disk, or a snapshot covers them.
extension Checker {
    /// Returns a server's entries from `first` up to the first one that it has in memory.
    func linesNotInMemory(of server: HostedServer, on host: Int, from first: LogIndex) -> [LogLine] {
        guard first < server.table.firstIndex else { return [] }
        return lines(
            server.log.segments, on: host, from: first, to: server.table.firstIndex,
            base: server.core.logTerms.baseIndex)
    }

    /// Returns the entries of a recovered server that are in segments, starting at index 1.
    func storedLines(of server: RecoveredServer, on host: Int) -> [LogLine] {
        let end = server.table.firstIndex
        guard let segments = server.files?.segments else {
            return [LogLine](repeating: .covered, count: Int(end.rawValue) - 1)
        }
        let readable = lines(segments, on: host, from: LogIndex(1), to: end, base: server.snapshot.index)
        guard world.computers[host].isDamaged else { return readable }
        // A node finds corruption in a segment only when it reads the entry. Until then, the node may acknowledge an
        // entry that was durable before the simulator corrupted it.
        return readable.enumerated().map { place, line in
            let index = LogIndex(UInt64(place + 1))
            guard line == .covered, index > server.snapshot.index, segments.lookUp(index) != nil else { return line }
            return durable.line(of: server.creation.uid, at: index) ?? line
        }
    }

    /// A restart must not load the entries of a server's last flush into memory again.
    func checkLoadedEntries(of server: RecoveredServer, on host: Int) {
        guard !world.computers[host].isDamaged, let segment = server.files?.segments.segments.last,
            segment.kind == .flushed,
            server.table.contains(segment.last),
            server.termRuns.last(where: { $0.first <= segment.last })?.term == segment.termRuns.last?.term
        else { return }
        world.fail(.bound, "\(server.creation.id) loads entry \(segment.last) at a restart, although a segment has it")
    }

    /// Returns an entry that is unreadable in a server's segments, as other logs have it. A leader can commit such an
    /// entry before it finds the damage.
    func damagedLine(of server: HostedServer, at index: LogIndex, _ truth: ClusterTruth) -> LogLine? {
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
        // Entries that a snapshot covers may be gone, or may be stale ones that the snapshot superseded.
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

    /// Whether a durable snapshot of a server covers an index.
    func isCovered(_ index: LogIndex, of uid: ServerUID, on host: Int) -> Bool {
        let servers = world.computers[host].serving?.kernel?.hostedServers ?? []
        guard let server = servers.first(where: { $0.uid == uid }) else { return false }
        return index <= server.log.snapshots.newestSnapshot?.index ?? .zero
    }
}
