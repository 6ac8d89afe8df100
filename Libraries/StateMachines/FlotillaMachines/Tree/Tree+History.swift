import FlotillaMachine
import FlotillaWire

/// Compaction. It only moves a revision; later entries free the records, a few at a time.
extension Tree {
    struct History {
        /// A revision, and when something is to happen to it.
        struct Mark: Sendable {
            var revision: Int64
            var time: LeaderTime
        }

        /// How long a change stays at least, whatever is compacted. Even a watch that keeps up is a moment behind.
        private static let grace = Duration.seconds(3)

        /// The oldest revision that can be read; -1 before the first compaction.
        var compacted: Int64
        /// The oldest revision that must stay in memory. It follows `compacted`, but never passes `settled`.
        var kept: Int64
        /// A revision that is older than `grace`.
        var settled: Int64
        /// When `settled` moves next.
        var release: Mark?
        /// When revisions become older than `history-seconds`, in ascending order.
        var marks: [Mark] = []
        /// From version 1 on: the history before this revision is that old, and no trigger needs it.
        var aged: Int64 = 0

        init(startingAt revision: Int64) { (compacted, kept, settled) = (revision, revision, revision) }

        /// Plans the compaction of a new revision. The revisions of a twelfth of the time share a mark.
        mutating func note(_ revision: Int64, at time: LeaderTime, keptFor seconds: Int) {
            guard seconds > 0 else { return }
            let (end, overflow) = time.nanosecondsSince1970.addingReportingOverflow(UInt64(seconds) * 1_000_000_000)
            let earliest = LeaderTime(nanosecondsSince1970: overflow ? .max : end)
            if let last = marks.last, earliest <= last.time { return marks[marks.count - 1].revision = revision }
            marks.append(Mark(revision: revision, time: earliest.advanced(by: .seconds(max(1, seconds / 12)))))
        }

        /// Counts the age of all history from now on.
        mutating func restartAging(through revision: Int64, at time: LeaderTime, keptFor seconds: Int) {
            marks = []
            aged = 0
            note(revision, at: time, keptFor: seconds)
        }

        /// Whether the passing of time would let anything go.
        func isDue(at time: LeaderTime, isTooLong: Bool) -> Bool {
            if let first = marks.first, first.time <= time { return true }
            return (kept < compacted || isTooLong) && release.map { $0.time <= time } == true
        }

        mutating func advance(to time: LeaderTime, newest: Int64) {
            if let due = release, due.time <= time { (settled, release) = (due.revision, nil) }
            if release == nil, settled < newest {
                release = Mark(revision: newest, time: time.advanced(by: Self.grace))
            }
            kept = min(compacted, settled)
        }
    }

    mutating func advanceHistory(to time: LeaderTime) {
        while let first = history.marks.first, first.time <= time {
            history.marks.removeFirst()
            if version == 0 {
                history.compacted = max(history.compacted, first.revision)
            } else {
                history.aged = min(first.revision, oldestRevisionForTriggers)
            }
        }
        history.advance(to: time, newest: revision)
    }

    /// - Parameter wanted: 0 for the present.
    func checkReadable(_ wanted: Int64) throws(Refusal) {
        guard wanted <= revision else {
            throw Refusal(.futureRevision, "revision \(wanted) is in the future, the tree is at \(revision)")
        }
        if wanted != 0, wanted < max(0, history.compacted) {
            throw Refusal(compacted: wanted, oldest: history.compacted)
        }
    }

    mutating func compact(to wanted: Int64) throws(Refusal) {
        guard wanted > history.compacted else {
            throw Refusal(.compacted, "the tree is already compacted up to revision \(max(0, history.compacted))")
        }
        try checkReadable(wanted)
        history.compacted = wanted
    }

    mutating func raiseRevision(to wanted: Int64) throws(Refusal) {
        try Limits.check(wanted, "as a revision", atMost: Limits.revision, "revision")
        guard wanted > revision else { throw Refusal(.invalid, "the tree is already at revision \(revision)") }
        carryTriggers(over: wanted)
        revision = wanted
        history = History(startingAt: wanted)
    }

    /// The history that stays for standbys and exports, however old it is and however full the tree.
    var leastHistoryBytes: Int {
        version > 0 && settings.historySeconds > 0 ? min(16 << 20, settings.maxBytes / 8) : 0
    }

    /// The history that a compaction can drop. The events of the oldest revision always stay.
    var droppableBytes: Int { records.historyBytes - records.sweptBytes }

    /// Whether history must go. Within `history-bytes`, it may fill the tree to three quarters, or take half of the room that
    /// is left.
    var isHistoryTooLong: Bool { isHistoryTooLarge || isHistoryTooOld }

    private var isHistoryTooLarge: Bool {
        if let limit = settings.historyBytes, limit > 0, records.historyBytes > limit { return true }
        let allowed = max(settings.maxBytes / 4 * 3 - liveBytes, (settings.maxBytes - liveBytes) / 2)
        return records.historyBytes > allowed && settings.historySeconds > 0
            && (version == 0 || droppableBytes > leastHistoryBytes)
    }

    private var isHistoryTooOld: Bool { max(0, history.kept) < history.aged && droppableBytes > leastHistoryBytes }

    /// The revision up to which the tree may compact itself now.
    private var lastToDrop: Int64 {
        isHistoryTooLarge ? history.settled : isHistoryTooOld ? min(history.aged, history.settled) : history.kept
    }

    var needsSweep: Bool { history.kept < lastToDrop || records.nextToSweep(for: history.kept) != nil }

    mutating func sweep(atMost count: Int) {
        var budget = TreeBudget(records: count)
        while !budget.isSpent {
            if let event = records.nextToSweep(for: history.kept) {
                records.sweep(event, for: history.kept)
                budget.spend(bytes: event.record.keyByteCount)
            } else if history.kept < lastToDrop {
                // Several at once: the events of the oldest kept revision are swept twice.
                history.kept += min(32, 1 + (lastToDrop - history.kept) / 64)
                history.compacted = max(history.compacted, history.kept)
                budget.spend(bytes: 0)
            } else {
                return
            }
        }
    }
}
