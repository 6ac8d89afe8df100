import FlotillaWire
import NIOCore

/// Checks that the timestamps of entries reliably show which entries existed at the point in time to restore.
///
/// In earlier releases, a leader reused the previous entry's timestamp if its own clock showed an earlier time. After
/// one leader's clock had jumped ahead, the timestamps therefore stayed constant until the other clocks caught up, and
/// all entries written in the meantime have a timestamp that is too late. Equal timestamps alone don't prove this
/// problem, because commands that arrive together legitimately share a timestamp.
struct RestoreTimeCheck {
    /// The tolerated error of the archiver's clock, in nanoseconds.
    private static let margin: Int64 = 10_000_000_000

    private let moment: Int64
    /// The first sequence of consecutive entries that share one timestamp later than `moment`.
    private var run: (first: LogIndex, last: LogIndex, time: UInt64, term: Term)?
    /// Whether `run` spans more than one term. That proves that a timestamp was reused, because two leaders never
    /// append entries at the same instant.
    private var stoodStill = false
    /// The last entry that is dated after `moment` although, by the archiver's clock, it may have been archived by
    /// then. Such an entry's timestamp must be too late.
    private var archivedBefore: LogIndex?
    /// Whether a log chunk with plausible timestamps after `moment` has been seen. All subsequent chunks were then
    /// written after `moment` too.
    private var isOver = false
    /// The last entry that may have been written by `moment`, judging by when it was archived. `isSettled` is set once
    /// later log chunks can no longer raise this bound.
    private var lastPossible: (index: LogIndex, isSettled: Bool) = (.zero, false)

    /// Creates a check for a restore to `moment`, which is in nanoseconds since 1970.
    init(_ moment: UInt64) { self.moment = Int64(clamping: moment) }

    /// Returns whether the log chunk contains entries with timestamps after `moment`, and must therefore be checked.
    func concerns(_ log: ArchivedLog) -> Bool { log.lastTime > moment }

    /// Compares the time at which a log chunk was archived with the timestamps of its entries. Call this in log order,
    /// for each chunk that `concerns(_:)` accepts.
    mutating func note(_ log: ArchivedLog) {
        // Guard against overflow, because the value may come from a corrupted database.
        let (product, isBeyond) = max(0, log.archivedAt).multipliedReportingOverflow(by: 1_000_000)
        let time = isBeyond ? .max : product
        let last = LogIndex(UInt64(clamping: log.lastIndex))
        if time > log.lastTime - Self.margin {
            isOver = true
        } else if !isOver, time - Self.margin < moment {
            archivedBefore = last
        }
        if !lastPossible.isSettled { lastPossible = (last, time - Self.margin >= moment) }
    }

    /// Scans the next entries of the log for a timestamp that was reused across terms.
    ///
    /// - Returns: whether the following entries must be scanned too.
    /// - Throws: `ArchiveError` with `corrupted`.
    mutating func look(at entries: ByteBuffer) throws(ArchiveError) -> Bool {
        var rest = entries
        while let (header, _) = try EntryReading.next(&rest, "the log") {
            guard Int64(clamping: header.time) > moment else { continue }
            guard let known = run else {
                run = (header.index, header.index, header.time, header.term)
                continue
            }
            guard header.time == known.time, header.index == known.last.next else { return false }
            run?.last = header.index
            if header.term != known.term { stoodStill = true }
        }
        return true
    }

    /// Evaluates the check after all relevant entries have been scanned.
    ///
    /// - Throws: `ArchiveError` with `invalid` if the timestamps are unreliable. The message gives the range of entries
    ///   that may have been the last at the restore point.
    func finish(_ name: String) throws(ArchiveError) {
        guard let run, stoodStill || archivedBefore != nil else { return }
        let cause = "a leader's clock was ahead" + (archivedBefore == nil ? "" : ", or the archiver's was behind")
        let last = archivedBefore.map { max($0, lastPossible.index) } ?? run.last
        throw ArchiveError(
            .invalid,
            """
            the timestamps do not show which entry \(name) had reached at that time, since \(cause): it was an entry \
            from \(run.first.previous) to \(last). Choose the entry with --to-index instead of --to-time
            """)
    }
}
