import FlotillaWire

/// The recovered state of a member: the records of the write-ahead log, applied on top of the member's snapshots and
/// segments.
package struct RecoveredServer {
    /// The parameters with which the member was created.
    package let creation: ServerCreation
    /// The member's term and vote.
    package var hardState = HardState.initial
    /// The last entry that the member's newest snapshot covers; index zero without a snapshot. The member's Raft log
    /// begins after this entry.
    package private(set) var snapshot: SnapshotName
    /// The entries that are not in segments. The table may begin before the snapshot's last index, because the state
    /// machine may still need some of the earlier entries.
    package var table: MemoryTable { entries.table }
    private(set) var entries: RecoveredEntries
    /// The terms of all entries in segments and in `table`. Each run of one term begins at `first` and ends where the
    /// next run begins. The last run ends at the table's last entry.
    package var termRuns: [(first: LogIndex, term: Term)]
    /// The cluster configurations in the Raft log, in order. The first element is the snapshot's configuration, or the
    /// initial configuration at index 0.
    package var configurations: [(index: LogIndex, configuration: ClusterConfiguration)]
    /// The last index that the member had applied; 0 if the write-ahead log does not record it.
    package var lastApplied: LogIndex = .zero
    /// The last entry that a durable snapshot covers, according to the write-ahead log; `nil` if the log records no
    /// snapshot.
    package var snapshotFloor: (index: LogIndex, term: Term)?
    /// The leader's timestamp in the last entry before `table`, or in the snapshot's last entry.
    package var baseTime: UInt64
    /// The member's segments and snapshots; `nil` if recovery has only read the write-ahead log.
    package internal(set) var files: ServerFiles?
    /// The index that the member's Raft log must reach according to the write-ahead log, excluding truncated entries.
    /// Used to detect missing entries at the end of the Raft log.
    var knownEnd = LogIndex.zero
    /// The first index whose entry comes from the write-ahead log instead of a segment. Set by `attachFiles`.
    private(set) var firstUnflushedIndex = LogIndex.zero
    private let snapshotConfiguration: (index: LogIndex, configuration: ClusterConfiguration)?
    /// For each gap in the replayed Raft log, the part of the log that precedes the gap, in order. These entries are
    /// kept because the write-ahead log may hold their only copy.
    private var beforeGaps: [(entries: RecoveredEntries, termRuns: [(first: LogIndex, term: Term)])] = []
    /// The term of the snapshot's last entry, according to the newest record that contains or names that entry.
    private var termAtSnapshot: Term?
    /// Whether the member's snapshot replaced a Raft log that conflicted with the snapshot.
    private(set) var wasSuperseded = false

    init(creation: ServerCreation, base: RecoveredBase = RecoveredBase()) {
        self.creation = creation
        snapshot = base.snapshot
        snapshotConfiguration = base.snapshotConfiguration
        entries = RecoveredEntries(after: base.lastIndex)
        termRuns = base.termRuns
        configurations = [(.zero, creation.initial)] + base.configurations
        baseTime = base.lastTime
    }

    /// The term of the entry at an index; `nil` if unknown.
    func term(at index: LogIndex) -> Term? {
        guard index <= entries.lastIndex else { return nil }
        return termRuns.last { $0.first <= index }?.term
    }
}

// These methods replay the member's write-ahead log records, in the order in which the records were written. The
// write-ahead log may still contain entries that were flushed to segments. Replaying those entries has no effect.
extension RecoveredServer {
    /// Removes the entries from an index on.
    mutating func truncate(from: LogIndex) {
        guard from <= entries.lastIndex else { return }
        // Also discard the parts of the replayed Raft log that begin after `from` and are separated from the earlier
        // entries by a gap.
        _ = removeParts(after: from)
        entries.truncate(from: from)
        while let last = termRuns.last, last.first >= from { termRuns.removeLast() }
        while let last = configurations.last, last.index >= from, last.index > .zero { configurations.removeLast() }
    }

    /// Adds the entries of a record. If the entries conflict with existing entries, they replace the rest of the Raft
    /// log. Returns `false` if their terms decrease.
    ///
    /// The entries may leave a gap that a later record fills. Before an old write-ahead log file is released, its
    /// entries may be rewritten to the current file, which can already contain newer entries of the member.
    mutating func append(
        _ record: EntriesRecord, runs: [(first: LogIndex, term: Term)],
        configurations new: [(index: LogIndex, configuration: ClusterConfiguration)], loadingFrom firstLoaded: LogIndex
    ) -> Bool {
        let later = removeParts(after: record.first)
        guard add(record, runs: runs, configurations: new, loadingFrom: firstLoaded) else { return false }
        // Put back the parts of the Raft log that follow this record's entries after a gap, unless the record has
        // superseded them. The node normally appends those entries to the write-ahead log again after this record, but
        // a crash may have prevented that.
        for part in later.reversed() {
            guard continues(with: part) else { break }
            putBack(part)
        }
        return true
    }

    private mutating func add(
        _ record: EntriesRecord, runs: [(first: LogIndex, term: Term)],
        configurations new: [(index: LogIndex, configuration: ClusterConfiguration)], loadingFrom firstLoaded: LogIndex
    ) -> Bool {
        let known = sharedWithTable(record, runs, behind: sharedWithSegments(record, runs))
        if record.first <= snapshot.index, snapshot.index <= record.last {
            termAtSnapshot = runs.last { $0.first <= snapshot.index }?.term
        }
        guard record.last > known else { return true }
        let first = max(record.first, known.next)
        if first > entries.lastIndex.next {
            // Leave a gap, which a later record may fill. The gap may also remain, if the snapshot covers the missing
            // entries and does not need them.
            leaveGap(before: first)
        }
        truncate(from: first)
        if entries.firstIndex == first, let term = runs.last(where: { $0.first <= first })?.term {
            dropLaterTerms(than: term, before: first)
        }
        var term = termRuns.last?.term ?? .zero
        for run in runs where end(of: run, in: runs, record) >= first {
            guard run.term >= term else { return false }
            if run.term != termRuns.last?.term { termRuns.append((max(run.first, first), run.term)) }
            term = run.term
        }
        entries.append(record, from: first, loadingFrom: firstLoaded)
        configurations.append(contentsOf: new.filter { $0.index >= first })
        return true
    }

    /// Applies a `snapshotFloor` record. If the Raft log does not contain the snapshot's last entry, the log restarts
    /// after that entry.
    mutating func raiseFloor(to index: LogIndex, term: Term) {
        snapshotFloor = (index, term)
        if index == snapshot.index { termAtSnapshot = term }
        guard self.term(at: index) != term else { return }
        // If the replayed Raft log begins after the snapshot's last entry, keep its entries. Had they conflicted with
        // the snapshot, an earlier record would have truncated them.
        guard index > entries.lastIndex || self.term(at: index) != nil else { return }
        // Continue the Raft log after the snapshot, but set the earlier entries aside instead of discarding them. Later
        // records may contain copies of older entries, which the node rewrote in order to release a write-ahead log
        // file.
        leaveGap(before: index.next)
    }

    /// Completes the replay after all records have been applied. Discards a Raft log that does not contain the
    /// snapshot's last entry, because the snapshot has replaced that log.
    mutating func finish() {
        if let floor = snapshotFloor, floor.index > snapshot.index {
            snapshot = SnapshotName(index: floor.index, term: floor.term)
        }
        guard snapshot.index > .zero else { return }
        let isOther = differsFromSnapshot
        if isOther || entries.lastIndex < snapshot.index { begin(after: snapshot.index) }
        wasSuperseded = isOther
        let first = snapshotConfiguration ?? configurations.last { $0.index <= snapshot.index } ?? configurations[0]
        configurations = [first] + configurations.filter { $0.index > max(snapshot.index, first.index) }
    }

    /// Whether the replayed Raft log conflicts with the snapshot.
    ///
    /// The log's term at the snapshot's last index may be unknown, because segments that were received with the
    /// snapshot hide the old log's entries, or because the segments end before the snapshot. In that case, the log
    /// conflicts if the next entry has a lower term than the snapshot, since terms never decrease within a log.
    private var differsFromSnapshot: Bool {
        if let term = termAtSnapshot ?? term(at: snapshot.index), term != snapshot.term { return true }
        return term(at: snapshot.index.next).map { $0 < snapshot.term } ?? false
    }

    /// Attaches the member's files, and hides the entries in those files that the write-ahead log has replaced.
    mutating func attachFiles(_ found: ServerFiles?) {
        firstUnflushedIndex = min(table.firstIndex, found?.firstUnflushedIndex(of: self) ?? entries.firstIndex)
        var reconciled = found
        reconciled?.reconcile(with: self)
        files = reconciled
    }

    /// The indexes of the entries that are missing in the last gap of the Raft log; `nil` if there is no gap or the
    /// snapshot covers the gap.
    var missing: ClosedRange<LogIndex>? {
        guard let gap = beforeGaps.last, entries.firstIndex > snapshot.index.next else { return nil }
        let last = entries.firstIndex.previous
        // Find the last entry before the gap. If the entries that were set aside reach the end of the gap, they belong
        // to an older Raft log that a snapshot has replaced, so ignore them.
        let before = gap.entries.lastIndex < last ? gap.entries.lastIndex : .zero
        return max(before, snapshot.index).next...last
    }

    /// Removes the parts of the log that follow a gap and begin after `index`.
    ///
    /// - Returns: the removed parts, in reverse order.
    private mutating func removeParts(after index: LogIndex) -> [LaterPart] {
        var taken: [LaterPart] = []
        while let before = beforeGaps.last, index < entries.firstIndex {
            let first = entries.firstIndex
            if entries.lastIndex >= first {
                let own = configurations.filter { $0.index >= first }
                taken.append(LaterPart(entries: entries, termRuns: termRuns, configurations: own))
            }
            let end = before.entries.lastIndex
            guard index <= end.next else {
                entries = RecoveredEntries(after: index.previous)
                termRuns = []
                configurations.removeAll { $0.index >= index }
                break
            }
            entries = before.entries
            termRuns = before.termRuns
            configurations.removeAll { $0.index > end }
            beforeGaps.removeLast()
        }
        return taken
    }

    /// Returns whether `part`, which followed a gap, still belongs to the Raft log. Returns `false` if another leader's
    /// entries have replaced the part.
    private func continues(with part: LaterPart) -> Bool {
        let shared = min(entries.lastIndex, part.entries.lastIndex)
        guard shared >= part.entries.firstIndex else {
            return termRuns.last?.term ?? .zero <= part.termRuns.first?.term ?? .zero
        }
        // Comparing the last shared entry is enough: two Raft logs with the same term at an index are identical up to
        // that index.
        let other = part.termRuns.last { $0.first <= shared }
        return term(at: shared) == other?.term
    }

    /// Appends a previously removed part to the Raft log again. Leaves a gap if entries before the part are still
    /// missing.
    private mutating func putBack(_ part: LaterPart) {
        let next = entries.lastIndex.next
        guard part.entries.lastIndex >= next else { return }
        configurations += part.configurations.filter { $0.index >= next }
        guard part.entries.firstIndex <= next else {
            beforeGaps.append((entries: entries, termRuns: termRuns))
            (entries, termRuns) = (part.entries, part.termRuns)
            return
        }
        entries.append(part.entries, from: next)
        for (place, run) in part.termRuns.enumerated() {
            let end = place + 1 < part.termRuns.count ? part.termRuns[place + 1].first.previous : entries.lastIndex
            if end >= next, run.term != termRuns.last?.term { termRuns.append((max(run.first, next), run.term)) }
        }
    }

    /// Continues the Raft log at `first`, after missing entries. Saves the entries before the gap, because a later
    /// record may fill the gap.
    private mutating func leaveGap(before first: LogIndex) {
        if beforeGaps.isEmpty || entries.lastIndex >= entries.firstIndex {
            beforeGaps.append((entries, termRuns))
            entries = RecoveredEntries(after: first.previous)
        }
        begin(after: first.previous)
    }

    /// Ignores the entries in segments whose terms are higher than `term`. `term` is the term of the replayed entry at
    /// index `first`, which can't follow those entries because terms never decrease within a Raft log.
    ///
    /// If the replayed entry is older than the segments, a later part of the write-ahead log contains a truncation and
    /// the entries that replace the replayed entry. If the segments are older, a later part contains rewritten copies
    /// of the entries that replace the ignored entries.
    private mutating func dropLaterTerms(than term: Term, before first: LogIndex) {
        var end = entries.lastIndex
        while let last = termRuns.last, last.term > term {
            end = last.first.previous
            termRuns.removeLast()
        }
        guard end < entries.lastIndex else { return }
        if beforeGaps.isEmpty { beforeGaps = [(RecoveredEntries(after: end), termRuns)] }
        begin(after: first.previous)
    }

    /// Removes all entries. The next entry must directly follow `index`.
    private mutating func begin(after index: LogIndex) {
        entries.reset(after: index)
        termRuns = []
        configurations.removeAll { $0.index > index }
    }

    /// Returns the last index of the longest prefix of the record's entries that is already in segments. Entries with
    /// the same index and term are identical. If the segments don't contain the record's first entry, returns the index
    /// before that entry.
    private func sharedWithSegments(_ record: EntriesRecord, _ runs: [(first: LogIndex, term: Term)]) -> LogIndex {
        var index = record.first
        while index < entries.firstIndex, index <= record.last {
            guard let own = termRuns.lastIndex(where: { $0.first <= index }),
                let other = runs.lastIndex(where: { $0.first <= index })
            else {
                // Skip entries before the first segment if the snapshot covers them. Their segments were deleted
                // because the entries are no longer needed.
                guard index <= snapshot.index else { break }
                index = min(termRuns.first?.first ?? entries.firstIndex, entries.firstIndex, record.last.next)
                continue
            }
            guard termRuns[own].term == runs[other].term else { break }
            let ownEnd = own + 1 < termRuns.count ? termRuns[own + 1].first.previous : entries.firstIndex.previous
            index = min(ownEnd, entries.firstIndex.previous, end(of: runs[other], in: runs, record)).next
        }
        return index.previous
    }

    /// Returns the last index of the record's entries after `known` that the memory table already contains. The node
    /// copied such entries unchanged from an older write-ahead log file, so they must not truncate the table: a crash
    /// may have interrupted the copying before the later entries were written.
    private func sharedWithTable(
        _ record: EntriesRecord, _ runs: [(first: LogIndex, term: Term)], behind known: LogIndex
    ) -> LogIndex {
        var index = known.next
        guard index >= entries.firstIndex else { return known }
        while index <= min(entries.lastIndex, record.last) {
            guard let own = termRuns.lastIndex(where: { $0.first <= index }),
                let other = runs.lastIndex(where: { $0.first <= index }), termRuns[own].term == runs[other].term
            else { break }
            let ownEnd = own + 1 < termRuns.count ? termRuns[own + 1].first.previous : entries.lastIndex
            index = min(ownEnd, entries.lastIndex, end(of: runs[other], in: runs, record)).next
        }
        return index.previous
    }

    private func end(
        of run: (first: LogIndex, term: Term), in runs: [(first: LogIndex, term: Term)], _ record: EntriesRecord
    ) -> LogIndex {
        runs.first { $0.first > run.first }?.first.previous ?? record.last
    }
}

/// A part of a Raft log that follows a gap. The part is set aside while earlier entries are replayed.
private struct LaterPart {
    var entries: RecoveredEntries
    var termRuns: [(first: LogIndex, term: Term)]
    var configurations: [(index: LogIndex, configuration: ClusterConfiguration)]
}
