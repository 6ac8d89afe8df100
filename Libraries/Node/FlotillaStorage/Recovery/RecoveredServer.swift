import FlotillaWire

/// A server as recovery has found it: the records of the write-ahead log, applied on top of its snapshots and segments.
public struct RecoveredServer {
    /// The creation of the server.
    public let creation: ServerCreation
    /// The server's term and vote.
    public var hardState = HardState.initial
    /// The last entry that its newest snapshot covers; index zero without a snapshot. The server's log begins behind
    /// it.
    public private(set) var snapshot: SnapshotName
    /// The entries that are not in segments. They may begin before the end of the snapshot, since the state machine may
    /// still need some.
    public var table: MemoryTable { entries.table }
    private(set) var entries: RecoveredEntries
    /// The terms of all entries in segments and in the table. Each run begins at an index and ends where the next one
    /// begins, or with the table.
    public var termRuns: [(first: LogIndex, term: Term)]
    /// The cluster configurations in the log, in order. The first is that of the snapshot, or the initial one at index
    /// 0.
    public var configurations: [(index: LogIndex, configuration: ClusterConfiguration)]
    /// How far the server had applied its log; 0 if no record says so.
    public var lastApplied: LogIndex = .zero
    /// The last entry that a durable snapshot covers according to the write-ahead log; `nil` if no record says so.
    public var snapshotFloor: (index: LogIndex, term: Term)?
    /// The leader's time in the last entry before the table, or at the end of the snapshot.
    public var baseTime: UInt64
    /// The server's segments and snapshots; `nil` if recovery has only read the write-ahead log.
    package internal(set) var files: ServerFiles?
    /// The last index that the log has reached, as the write-ahead log says, not counting truncated entries.
    var knownEnd = LogIndex.zero
    /// The first index whose entry comes from the write-ahead log instead of a segment. Set by `attachFiles`.
    private(set) var firstUnflushedIndex = LogIndex.zero
    private let snapshotConfiguration: (index: LogIndex, configuration: ClusterConfiguration)?
    /// The part of the log before each gap, in order. Its entries are kept, because they may be in the write-ahead log
    /// only.
    private var beforeGaps: [(entries: RecoveredEntries, termRuns: [(first: LogIndex, term: Term)])] = []
    /// The term of the snapshot's last entry, according to the newest record that contains or names that entry.
    private var termAtSnapshot: Term?
    /// Whether the server had a different log, which its snapshot has replaced.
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

// How the records of the write-ahead log change the server, in the order in which they were written. Entries in
// segments were in the write-ahead log first, and some of their records may still be there. These change nothing.
extension RecoveredServer {
    /// Removes the entries from an index on.
    mutating func truncate(from: LogIndex) {
        guard from <= entries.lastIndex else { return }
        // The parts behind it are truncated as well.
        _ = removeParts(after: from)
        entries.truncate(from: from)
        while let last = termRuns.last, last.first >= from { termRuns.removeLast() }
        while let last = configurations.last, last.index >= from, last.index > .zero { configurations.removeLast() }
    }

    /// Adds entries, which replace those from their first index on unless they are the same. Returns `false` if their
    /// terms fall.
    ///
    /// They may leave a gap. When a file was to be released, entries in it may have been written again, to a file that
    /// had newer entries of the server already.
    mutating func append(
        _ record: EntriesRecord, runs: [(first: LogIndex, term: Term)],
        configurations new: [(index: LogIndex, configuration: ClusterConfiguration)], loadingFrom firstLoaded: LogIndex
    ) -> Bool {
        let later = removeParts(after: record.first)
        guard add(record, runs: runs, configurations: new, loadingFrom: firstLoaded) else { return false }
        // All that follows the entries in the log was to be written again too, but a crash may have prevented that.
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
            // The missing entries may follow later. They may also never come, if the snapshot covers them and does not
            // need them.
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

    /// Applies a `snapshotFloor` record. If the log does not contain the snapshot's last entry, it begins again behind
    /// it.
    mutating func raiseFloor(to index: LogIndex, term: Term) {
        snapshotFloor = (index, term)
        if index == snapshot.index { termAtSnapshot = term }
        guard self.term(at: index) != term else { return }
        // Entries behind the snapshot belong to the same log. Otherwise they would have been truncated before.
        guard index > entries.lastIndex || self.term(at: index) != nil else { return }
        // Entries from a released file may have been written again, behind this record.
        leaveGap(before: index.next)
    }

    /// Called when all records are applied. A log that does not contain the snapshot's last entry was replaced by the
    /// snapshot.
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

    /// Whether the snapshot belongs to a different log. If segments that came with the snapshot hide the end of the old
    /// log, or if segments end before the snapshot, the next entry decides: terms never fall.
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

    /// The entries missing in the last gap; `nil` if there is none that matters.
    var missing: ClosedRange<LogIndex>? {
        guard let gap = beforeGaps.last, entries.firstIndex > snapshot.index.next else { return nil }
        let last = entries.firstIndex.previous
        // If the earlier part leaves no gap, it belongs to a log that a snapshot has replaced. Its entries don't count.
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

    /// Whether a later part still belongs to the log. It does not if another leader's entries have replaced it.
    private func continues(with part: LaterPart) -> Bool {
        let shared = min(entries.lastIndex, part.entries.lastIndex)
        guard shared >= part.entries.firstIndex else {
            return termRuns.last?.term ?? .zero <= part.termRuns.first?.term ?? .zero
        }
        // Two logs with the same term at an index are the same up to there.
        let other = part.termRuns.last { $0.first <= shared }
        return term(at: shared) == other?.term
    }

    /// Adds a later part to the log again, with a gap before it if entries are still missing there.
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

    /// Continues at an index behind missing entries, and keeps what is before the gap: the missing entries may still
    /// come.
    private mutating func leaveGap(before first: LogIndex) {
        if beforeGaps.isEmpty || entries.lastIndex >= entries.firstIndex {
            beforeGaps.append((entries, termRuns))
            entries = RecoveredEntries(after: first.previous)
        }
        begin(after: first.previous)
    }

    /// Ignores entries in segments whose terms are later than that of a record that would follow them. There are two
    /// cases. If the record is older than the segments, its replacement follows later in the write-ahead log, beginning
    /// with a truncation. If the segments are older, the entries in between are written again later in the log.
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

    /// Removes all entries. The next one must directly follow `index`.
    private mutating func begin(after index: LogIndex) {
        entries.reset(after: index)
        termRuns = []
        configurations.removeAll { $0.index > index }
    }

    /// The last of the record's entries that segments contain as well, from its first one on. Entries with the same
    /// index and term are identical. If segments don't even contain the first, the index before it.
    private func sharedWithSegments(_ record: EntriesRecord, _ runs: [(first: LogIndex, term: Term)]) -> LogIndex {
        var index = record.first
        while index < entries.firstIndex, index <= record.last {
            guard let own = termRuns.lastIndex(where: { $0.first <= index }),
                let other = runs.lastIndex(where: { $0.first <= index })
            else {
                // Older segments were deleted because nobody needs their entries.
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

    /// The last of the record's entries that the table contains as well, behind an index. These entries were written
    /// again unchanged. The table keeps what follows them: a crash may have cut off the rest of what was being written
    /// again.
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

/// A part of a log behind a gap, while entries are added before it.
private struct LaterPart {
    var entries: RecoveredEntries
    var termRuns: [(first: LogIndex, term: Term)]
    var configurations: [(index: LogIndex, configuration: ClusterConfiguration)]
}
