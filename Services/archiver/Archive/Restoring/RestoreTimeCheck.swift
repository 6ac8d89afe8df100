import FlotillaWire
import NIOCore

/// Checks that the timestamps of entries show reliably where a log ended at the moment that is to be restored.
///
/// In earlier releases, a leader reused the previous entry's timestamp if its own clock showed an earlier time. So
/// after one leader's clock had jumped ahead, the log's time stood still until the other clocks caught up. Every entry
/// made meanwhile has a timestamp that is too late. Equal timestamps alone don't prove this: any number of commands
/// that arrived together rightly share one.
struct RestoreTimeCheck {
    /// How far the archiver's clock may be off, in nanoseconds.
    private static let margin: Int64 = 10_000_000_000

    private let moment: Int64
    /// The first run of entries after the moment that share one timestamp.
    private var run: (first: LogIndex, last: LogIndex, time: UInt64, term: Term)?
    /// Whether the log's time stood still in `run`. A new term shows that: two leaders never append at the same time.
    private var stoodStill = false
    /// The last entry that, by the archiver's clock, was archived before its own timestamp and possibly by the moment.
    private var archivedBefore: LogIndex?
    /// Whether a stretch with plausible timestamps after the moment was seen. All that follows it is later too.
    private var isOver = false
    /// The last entry that may have been made by the moment, by the archiver's clock, and whether that bound is final.
    private var lastPossible: (index: LogIndex, isSettled: Bool) = (.zero, false)

    /// - Parameter moment: in nanoseconds since 1970.
    init(_ moment: UInt64) { self.moment = Int64(clamping: moment) }

    /// Whether a stretch of the log has entries with timestamps after the moment.
    func concerns(_ log: ArchivedLog) -> Bool { log.lastTime > moment }

    /// Notes when such a stretch was archived. The stretches must come in log order.
    mutating func note(_ log: ArchivedLog) {
        // The database may be damaged, so guard against overflow.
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

    /// Looks at the next entries of the log.
    ///
    /// - Returns: whether the entries after these must be looked at too.
    /// - Throws: `ArchiveError` with `damaged`.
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

    /// Ends the check.
    ///
    /// - Throws: `ArchiveError` with `invalid` if the timestamps are unreliable. It names the range of possible
    ///   entries.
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
