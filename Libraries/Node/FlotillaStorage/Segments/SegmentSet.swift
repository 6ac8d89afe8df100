import FlotillaWire

/// The segments of one member, which contain the log entries that are no longer in memory.
///
/// A flush writes entries from the member's `MemoryTable` to segments, after which the write-ahead log can release its
/// files. An entry that a snapshot covers is *live* if the state machine still needs it. A compaction deletes covered
/// segments that have no live entries, and merges the rest.
///
/// Segments are never modified. Instead, a newer segment can invalidate (*hide*) entries of older segments. Each
/// segment has one *visible* range: the entries that no newer segment hides and that no truncation has removed. Visible
/// ranges never overlap. What a segment hides depends on its kind:
/// - A flushed segment hides older entries from its first index on, because any such entries were truncated before the
///   segment was written.
/// - An installed segment, which is received with a snapshot, hides older entries up to the snapshot's last index.
/// - A compacted segment hides the same entries as the segments that it replaces.
///
/// The set is a value type. Its owner updates the set after each background job on the files.
package struct SegmentSet: Sendable, Equatable {
    struct Member: Sendable, Equatable {
        var segment: Segment
        /// The index from which the segment's entries were truncated; `never` if they were not truncated.
        var cut = Segment.Hiding.never
        /// The range of the segment's entries that are neither truncated nor hidden by a newer segment; `nil` if there
        /// are none. The range is also set for an unreadable segment.
        var range: ClosedRange<LogIndex>?
        /// The last index in this segment that was truncated from the Raft log and that no newer segment has superseded
        /// yet; zero if there is none.
        var lastTruncated = LogIndex.zero
    }

    package let uid: ServerUID
    /// All segments, oldest first.
    private(set) var members: [Member] = []
    /// The visible range of each readable segment, in ascending order. An entry is visible unless it is truncated or
    /// hidden by a newer segment.
    private(set) var shown: [SegmentSlice] = []
    /// The last index in any segment that was truncated from the Raft log and that no newer segment has superseded yet;
    /// zero if there is none.
    package private(set) var lastTruncated = LogIndex.zero
    /// The number for the next segment, which is higher than the number of any segment that was ever in the set.
    package private(set) var nextNumber: UInt64 = 1

    package init(uid: ServerUID) { self.uid = uid }

    /// Creates a set from segments in any order. The segments must have distinct numbers, and no segment may replace
    /// another.
    init(uid: ServerUID, segments: [Segment]) {
        self.uid = uid
        members = segments.sorted { $1.isNewer(than: $0) }.map { Member(segment: $0) }
        reserve(through: segments.map(\.number).max() ?? 0)
        refresh()
    }

    /// All segments, oldest first.
    package var segments: [Segment] { members.map(\.segment) }

    /// The size of all files in bytes.
    package var fileBytes: UInt64 { members.reduce(0) { $0 + $1.segment.fileBytes } }

    /// Adds a newly written segment.
    ///
    /// - Parameter cut: the lowest index at which the Raft log was truncated while the segment was being written.
    /// - Returns: the numbers of the segments that the new segment replaces. These segments are no longer in the set,
    ///   and the caller must delete their files.
    package mutating func add(_ segment: Segment, truncatedFrom cut: LogIndex? = nil) -> [UInt64] {
        let replaced = members.filter { segment.replaces($0.segment) }.map(\.segment.number)
        members.removeAll { segment.replaces($0.segment) }
        insert(segment, cut: cut)
        return replaced
    }

    /// Adds a segment without removing the segments that it replaces.
    mutating func insert(_ segment: Segment, cut: LogIndex? = nil) {
        precondition(segment.uid == uid, "a segment of another server")
        precondition(!members.contains { $0.segment.number == segment.number }, "a segment that is here already")
        let place = members.firstIndex { $0.segment.isNewer(than: segment) } ?? members.count
        members.insert(Member(segment: segment, cut: cut ?? Segment.Hiding.never), at: place)
        reserve(through: segment.number)
        refresh()
    }

    /// Ensures that future segments get numbers above `number`. Used after a failed write, which may have left files
    /// that could not be deleted.
    package mutating func reserve(through number: UInt64) { nextNumber = max(nextNumber, number + 1) }

    /// Hides all entries from `index` on, because the Raft log was truncated there.
    ///
    /// This affects only the flushed segments that are currently in the set. Compacted, thinned and installed segments
    /// contain committed entries, so a truncation within their range predates them and is only being replayed by
    /// recovery.
    ///
    /// No segment file records the truncation. It must be stored elsewhere until a segment that begins at or before
    /// `index` is durable. `lastTruncated` tells whether the truncation still hides any entries.
    package mutating func truncate(from index: LogIndex) {
        for place in members.indices where members[place].segment.kind == .flushed {
            members[place].cut = min(members[place].cut, index)
        }
        refresh()
    }

    /// Removes segments from the set. The caller then deletes their files.
    package mutating func remove(numbers: [UInt64]) {
        let removed = Set(numbers)
        members.removeAll { removed.contains($0.segment.number) }
        refresh()
    }

    /// Removes the segments that were received together with a snapshot that does not exist.
    ///
    /// - Parameters:
    ///   - index: the last entry that the newest snapshot covers; zero without a snapshot.
    ///   - term: the term of that entry.
    ///   - corrupted: snapshots that exist but can't be read. Their segments are kept, because the segments may be the
    ///     only remaining data of those snapshots.
    /// - Returns: the numbers of the removed segments, whose files must be deleted.
    package mutating func dropInstalled(
        exceptFor index: LogIndex, term: Term, corrupted: [SnapshotFile] = []
    ) -> [UInt64] {
        let dropped = members.compactMap { member -> UInt64? in
            guard case .installed(let own, let ownTerm) = member.segment.kind else { return nil }
            let isKept =
                own < index || own == index && ownTerm == term
                || corrupted.contains { $0.index == own && $0.term == ownTerm }
            return isKept ? nil : member.segment.number
        }
        remove(numbers: dropped)
        return dropped
    }

    private mutating func refresh() {
        var hidden = Segment.Hiding.nothing
        for place in members.indices.reversed() {
            let segment = members[place].segment
            let lower = max(segment.first, hidden.through.next)
            let last = min(segment.last, hidden.from.previous)
            let upper = min(last, members[place].cut.previous)
            members[place].lastTruncated = lower <= last && upper < last ? last : .zero
            members[place].range = lower <= upper ? lower...upper : nil
            hidden = hidden.union(segment.hiding)
        }
        lastTruncated = members.reduce(.zero) { max($0, $1.lastTruncated) }
        shown = members.compactMap { member in
            guard member.segment.isReadable, let range = member.range else { return nil }
            return SegmentSlice(segment: member.segment, range: range)
        }
        shown.sort { $0.range.lowerBound < $1.range.lowerBound }
    }
}

extension Segment {
    /// Returns whether this is a compacted segment that replaces `other`, and therefore contains all entries of `other`
    /// that are still needed.
    func replaces(_ other: Segment) -> Bool {
        guard case .compacted(let orders) = kind else { return false }
        return orders.contains(other.order) && other.number < number
    }

    /// Returns whether this segment is newer than `other`. The segment numbers break a tie, which occurs only if
    /// corruption has left both a segment and its replacement in the set.
    func isNewer(than other: Segment) -> Bool {
        order != other.order ? order > other.order : number > other.number
    }
}

// MARK: - Looking up

extension SegmentSet {
    /// Returns the segment whose visible range contains `index`, or `nil` if there is none. A sparse segment may omit
    /// the entry, in which case no other segment has the entry either.
    package func lookUp(_ index: LogIndex) -> Segment? {
        let place = place(of: index)
        guard place < shown.count, shown[place].range.contains(index) else { return nil }
        return shown[place].segment
    }

    /// Returns the last index of the consecutive entries in segments that directly follow `floor`, or `floor` if there
    /// are no such entries.
    package func lastIndex(behind floor: LogIndex) -> LogIndex {
        slices(from: floor.next, through: Segment.Hiding.never.previous).last?.range.upperBound ?? floor
    }

    /// Returns the highest index up to `index` that is within a segment's range of valid entries (entries that are
    /// neither truncated nor superseded), or zero if there is none.
    package func lastShown(through index: LogIndex) -> LogIndex {
        shown.last { $0.range.lowerBound <= index }.map { min($0.range.upperBound, index) } ?? .zero
    }

    /// Finds the longest run of segments that ends at index `last` and whose entries fit into `limit` bytes, and
    /// returns the run's first index. Returns the index after `last` if even the last segment exceeds the limit, and 1
    /// if all segments fit.
    package func start(ofBytes limit: Int, through last: LogIndex) -> LogIndex {
        var rest = limit
        var start = last.next
        for slice in shown.reversed() where slice.range.lowerBound <= last {
            guard slice.segment.entryBytes <= rest else { return start }
            rest -= slice.segment.entryBytes
            start = slice.range.lowerBound
        }
        return LogIndex(1)
    }

    /// Returns the total file size of the segments whose last visible entry is after `start` and at or before `last`.
    package func fileBytes(endingAfter start: LogIndex, through last: LogIndex) -> Int {
        shown[place(of: start.next)...].prefix { $0.range.upperBound <= last }
            .reduce(0) { $0 + Int(clamping: $1.segment.fileBytes) }
    }

    /// Returns the segment slices that hold the consecutive entries starting at `from`, up to `through` or the first
    /// gap.
    package func slices(from: LogIndex, through: LogIndex) -> [SegmentSlice] {
        var slices: [SegmentSlice] = []
        var next = from
        var place = place(of: from)
        while place < shown.count, next <= through {
            let slice = shown[place]
            guard next >= slice.segment.denseFrom, slice.range.contains(next) else { break }
            let end = min(slice.range.upperBound, through)
            slices.append(SegmentSlice(segment: slice.segment, range: next...end))
            next = end.next
            place += 1
        }
        return slices
    }

    /// Returns the index ranges after `floor` that no segment covers, excluding the range after the last segment.
    package func gaps(behind floor: LogIndex) -> [ClosedRange<LogIndex>] {
        var gaps: [ClosedRange<LogIndex>] = []
        var next = floor.next
        for slice in shown[place(of: next)...] {
            if slice.range.lowerBound > next { gaps.append(next...slice.range.lowerBound.previous) }
            next = slice.range.upperBound.next
        }
        return gaps
    }

    /// Returns the terms of the consecutive entries that directly follow `floor`.
    package func terms(behind floor: LogIndex) -> [Segment.TermRun] {
        var runs: [Segment.TermRun] = []
        for slice in slices(from: floor.next, through: Segment.Hiding.never.previous) {
            let own = slice.segment.termRuns
            for (place, run) in own.enumerated() {
                let end = place + 1 < own.count ? own[place + 1].first.previous : slice.segment.last
                let first = max(run.first, slice.range.lowerBound)
                guard first <= min(end, slice.range.upperBound), runs.last?.term != run.term else { continue }
                runs.append(Segment.TermRun(first: first, term: run.term))
            }
        }
        return runs
    }

    /// Returns the cluster configurations among the consecutive entries that directly follow `floor`.
    package func configurations(behind floor: LogIndex) -> [Segment.StoredConfiguration] {
        slices(from: floor.next, through: Segment.Hiding.never.previous).flatMap { slice in
            slice.segment.configurations.filter { slice.range.contains($0.index) }
        }
    }

    /// Returns the position in `shown` of the first range that ends at or after `index`.
    private func place(of index: LogIndex) -> Int {
        var low = 0
        var high = shown.count
        while low < high {
            let middle = (low + high) / 2
            if shown[middle].range.upperBound < index { low = middle + 1 } else { high = middle }
        }
        return low
    }
}
