import FlotillaMachine
import FlotillaWire

/// History compaction. Compacting only advances the oldest readable revision. The records are freed incrementally as
/// later log entries are applied.
extension Tree {
    struct History {
        /// A revision and a deadline: the time at which the revision becomes older than `grace` or than the retention
        /// period.
        struct Mark: Sendable {
            var revision: Int64
            var time: LeaderTime
        }

        /// The minimum time for which a change is retained, even after compaction, because every watch lags slightly.
        private static let grace = Duration.seconds(3)

        /// The oldest revision that can be read; -1 before the first compaction.
        var compacted: Int64
        /// The oldest revision that must remain in memory. The value advances towards `compacted`, but never past
        /// `settled`, so that lagging watches can still read the changes of the last few seconds.
        var kept: Int64
        /// The newest revision that is known to be older than the minimum retention time, `grace`.
        var settled: Int64
        /// The next value of `settled`, and the time at which that value takes effect.
        var release: Mark?
        /// The times at which revisions become older than `history-seconds`, in ascending order.
        var marks: [Mark] = []
        /// The revision before which all history is older than `history-seconds` and not needed by any trigger. Unused
        /// in version 0.
        var aged: Int64 = 0

        init(startingAt revision: Int64) { (compacted, kept, settled) = (revision, revision, revision) }

        /// Schedules the compaction of a new revision after `seconds`. Revisions within one twelfth of the retention
        /// period share one entry in `marks`.
        mutating func note(_ revision: Int64, at time: LeaderTime, keptFor seconds: Int) {
            guard seconds > 0 else { return }
            let (end, overflow) = time.nanosecondsSince1970.addingReportingOverflow(UInt64(seconds) * 1_000_000_000)
            let earliest = LeaderTime(nanosecondsSince1970: overflow ? .max : end)
            if let last = marks.last, earliest <= last.time { return marks[marks.count - 1].revision = revision }
            marks.append(Mark(revision: revision, time: earliest.advanced(by: .seconds(max(1, seconds / 12)))))
        }

        /// Restarts the retention period of all existing history at `time`.
        mutating func restartAging(through revision: Int64, at time: LeaderTime, keptFor seconds: Int) {
            marks = []
            aged = 0
            note(revision, at: time, keptFor: seconds)
        }

        /// Returns whether a deadline has passed that may allow more history to be discarded.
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

    /// Throws if `wanted` is a future or compacted revision. 0 stands for the current revision.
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

    /// The number of bytes of history that are retained regardless of age and of `max-bytes`, so that exports and
    /// standby trees that copy this tree can catch up. A lower `history-bytes` limit takes precedence.
    var leastHistoryBytes: Int {
        version > 0 && settings.historySeconds > 0 ? min(16 << 20, settings.maxBytes / 8) : 0
    }

    /// The number of bytes that compaction can free. Excludes the events of the oldest retained revision.
    var droppableBytes: Int { records.historyBytes - records.sweptBytes }

    /// Whether history must be discarded because of its size or age.
    ///
    /// Subject to `history-bytes`, history may fill the tree to three quarters of `max-bytes`, or use half of the
    /// capacity that live data leaves free, whichever is more.
    var isHistoryTooLong: Bool { isHistoryTooLarge || isHistoryTooOld }

    private var isHistoryTooLarge: Bool {
        if let limit = settings.historyBytes, limit > 0, records.historyBytes > limit { return true }
        let allowed = max(settings.maxBytes / 4 * 3 - liveBytes, (settings.maxBytes - liveBytes) / 2)
        return records.historyBytes > allowed && settings.historySeconds > 0
            && (version == 0 || droppableBytes > leastHistoryBytes)
    }

    private var isHistoryTooOld: Bool { max(0, history.kept) < history.aged && droppableBytes > leastHistoryBytes }

    /// The revision up to which automatic compaction may currently advance.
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
                // Advance the oldest retained revision by up to 32 revisions at a time. Compaction processes the
                // changes of that revision twice, first to release the records that they replaced and later to remove
                // them, so advancing by single revisions would double the work.
                history.kept += min(32, 1 + (lastToDrop - history.kept) / 64)
                history.compacted = max(history.compacted, history.kept)
                budget.spend(bytes: 0)
            } else {
                return
            }
        }
    }
}
