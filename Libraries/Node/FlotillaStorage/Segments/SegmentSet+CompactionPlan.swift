import FlotillaWire

/// A group of segments that a compaction merges into one segment.
package struct SegmentGroup: Sendable, Equatable {
    /// A segment of the group, and the range of its visible entries (the entries that are not truncated or hidden by a
    /// newer segment).
    struct Member: Sendable, Equatable {
        var segment: Segment
        var range: ClosedRange<LogIndex>?

        /// Returns the indexes in `live` that are within the segment's visible range.
        func indexes(in live: LiveIndexes) -> ArraySlice<LogIndex> {
            range.map { live.within($0.lowerBound, through: $0.upperBound) } ?? []
        }
    }

    /// The adjacent segments of the group, oldest first. Their index ranges are in ascending order.
    let members: [Member]

    /// The segments, oldest first.
    package var segments: [Segment] { members.map(\.segment) }
}

/// The number and total size of a segment's live entries, which are the entries that the state machine still needs.
struct LiveShare: Sendable, Equatable {
    var count = 0
    var bytes = 0

    /// The number of bytes that the live entries occupy in a segment file, including their index records.
    var storedBytes: Int { bytes + count * SegmentIndex.recordBytes }
}

extension LiveShare {
    init(allOf segment: Segment) { self.init(count: segment.count, bytes: segment.entryBytes) }
}

/// Decides which segments can be deleted or should be rewritten, because a snapshot covers their entries.
extension SegmentSet {
    /// The minimum number of small segments that is worth merging.
    static let manySegments = 8

    /// Plans a minor compaction: finds the segments whose visible entries are all covered by a snapshot and no longer
    /// needed.
    ///
    /// A segment is kept if its removal would expose an entry of an older segment that is live or follows the snapshot.
    /// More segments may therefore become disposable after the returned segments have been removed.
    ///
    /// - Parameters:
    ///   - snapshot: the last entry that a durable snapshot covers.
    ///   - live: the entries up to `snapshot` that the state machine still needs.
    /// - Returns: the numbers of the segments. Remove the segments from the set, and then delete their files.
    package func disposable(through snapshot: LogIndex, live: LiveIndexes) -> [UInt64] {
        let candidates = Set(members.indices.filter { isDisposable(members[$0], snapshot, live) })
        guard !candidates.isEmpty else { return [] }
        var blocked: Set<Int> = []
        var kept = Segment.Hiding.nothing
        for place in members.indices.reversed() {
            let member = members[place]
            for range in rangesShownAgain(of: member, hidden: kept)
            where range.upperBound > snapshot || !live.within(range.lowerBound, through: range.upperBound).isEmpty {
                for newer in members.indices[(place + 1)...]
                where candidates.contains(newer) && members[newer].segment.hiding.concerns(range) {
                    blocked.insert(newer)
                }
            }
            if !candidates.contains(place) { kept = kept.union(member.segment.hiding) }
        }
        return members.indices.filter { candidates.contains($0) && !blocked.contains($0) }
            .map { members[$0].segment.number }
    }

    private func isDisposable(_ member: Member, _ snapshot: LogIndex, _ live: LiveIndexes) -> Bool {
        // Keep a segment that contains truncated entries after the snapshot's index. Only while the segment is in the
        // set does `lastTruncated` show that the truncation must stay on record, so the segment must not leave the set
        // while its file exists.
        guard member.lastTruncated <= snapshot else { return false }
        guard let range = member.range else { return true }
        return range.upperBound <= snapshot && live.within(range.lowerBound, through: range.upperBound).isEmpty
    }

    /// Returns the index ranges of a segment that are invalid now, but would become valid again if newer segments
    /// invalidated only the entries in `hidden`. Truncations are ignored here, because no segment file records them.
    private func rangesShownAgain(of member: Member, hidden: Segment.Hiding) -> [ClosedRange<LogIndex>] {
        let segment = member.segment
        let lower = max(segment.first, hidden.through.next)
        let upper = min(segment.last, hidden.from.previous)
        guard lower <= upper else { return [] }
        guard let range = member.range else { return [lower...upper] }
        var ranges: [ClosedRange<LogIndex>] = []
        if lower < range.lowerBound { ranges.append(lower...range.lowerBound.previous) }
        if upper > range.upperBound { ranges.append(range.upperBound.next...upper) }
        return ranges
    }

    /// Returns the segments that a major compaction may rewrite: the readable segments whose visible entries are all
    /// covered by the snapshot.
    func rewritable(through snapshot: LogIndex) -> [SegmentGroup.Member] {
        members.filter { $0.segment.isReadable && $0.range.map { $0.upperBound <= snapshot } ?? true }
            .map { SegmentGroup.Member(segment: $0.segment, range: $0.range) }
    }

    /// Plans a major compaction: finds runs of adjacent segments that are less than half live, and runs of many small
    /// segments.
    ///
    /// The live entries of each group fit into one segment. Remove the disposable segments before calling this method.
    ///
    /// - Parameters:
    ///   - live: the live entries' count and size for each segment that may be rewritten, by segment number.
    ///   - isThorough: whether to raise the threshold from half live to three quarters live.
    func compactionGroups(live: [UInt64: LiveShare], limits: SegmentLimits, isThorough: Bool = false) -> [SegmentGroup]
    {
        let weighed = weighed(live: live, limits: limits, isThorough: isThorough)
        var groups: [SegmentGroup] = []
        for run in runs(weighed, limits: limits, where: { $0.isThin || $0.isSmall }) {
            let part = weighed[run].compactMap { $0 }
            if part.isWorthwhile {
                groups.append(part.group)
            } else {
                let thin = runs(Array(weighed[run]), limits: limits, where: \.isThin)
                groups += thin.map { weighed[run].dropFirst($0.lowerBound).prefix($0.count).compactMap { $0 }.group }
            }
        }
        return groups.filter { $0.members.contains { live[$0.segment.number]?.count ?? 0 > 0 } }
    }

    /// Returns each segment of the set with the size of its live entries. The element is `nil` for a segment that must
    /// not be rewritten.
    private func weighed(live: [UInt64: LiveShare], limits: SegmentLimits, isThorough: Bool) -> [WeighedSegment?] {
        var places: [UInt64: Int] = [:]
        for (place, slice) in shown.enumerated() { places[slice.segment.number] = place }
        return members.map { member in
            guard let entries = live[member.segment.number] else { return nil }
            return WeighedSegment(
                member: SegmentGroup.Member(segment: member.segment, range: member.range),
                place: places[member.segment.number], live: entries, limits: limits, isThorough: isThorough)
        }
    }

    /// Returns the longest runs of segments that satisfy `isWanted` and whose live entries fit into one segment. No
    /// other segment's visible entries lie between the segments of a run.
    private func runs(
        _ weighed: [WeighedSegment?], limits: SegmentLimits, where isWanted: (WeighedSegment) -> Bool
    ) -> [Range<Int>] {
        var runs: [Range<Int>] = []
        var start = 0
        var count = 0
        var bytes = 0
        var last: Int?
        func close(at end: Int) {
            if end > start { runs.append(start..<end) }
            count = 0
            bytes = 0
            last = nil
        }
        for (position, found) in weighed.enumerated() {
            guard let found, isWanted(found) else {
                close(at: position)
                start = position + 1
                continue
            }
            let follows = found.place == nil || last == nil || found.place == last.map { $0 + 1 }
            if !follows || count + found.live.count > limits.maxEntries || bytes + found.live.bytes > limits.maxBytes {
                close(at: position)
                start = position
            }
            count += found.live.count
            bytes += found.live.bytes
            last = found.place ?? last
        }
        close(at: weighed.count)
        return runs
    }
}

/// A candidate for compaction: a segment, together with the count and size of its live entries.
private struct WeighedSegment {
    let member: SegmentGroup.Member
    /// The segment's position in `SegmentSet.shown`; `nil` if all of the segment's entries are truncated or superseded
    /// by newer segments.
    let place: Int?
    let live: LiveShare
    let isThin: Bool
    let isSmall: Bool

    init(member: SegmentGroup.Member, place: Int?, live: LiveShare, limits: SegmentLimits, isThorough: Bool) {
        self.member = member
        self.place = place
        self.live = live
        isThin = live.storedBytes * 4 < LiveShare(allOf: member.segment).storedBytes * (isThorough ? 3 : 2)
        isSmall =
            live.count <= limits.maxEntries / SegmentSet.manySegments
            && live.bytes <= limits.maxBytes / SegmentSet.manySegments
    }
}

extension [WeighedSegment] {
    /// Whether rewriting these segments would free more bytes than it copies, or would merge at least `manySegments`
    /// segments.
    fileprivate var isWorthwhile: Bool {
        let all = reduce(0) { $0 + LiveShare(allOf: $1.member.segment).storedBytes }
        return count >= SegmentSet.manySegments || reduce(0) { $0 + $1.live.storedBytes } < all / 2
    }

    fileprivate var group: SegmentGroup { SegmentGroup(members: map(\.member)) }
}

extension Segment.Hiding {
    /// Returns whether a segment with this `Hiding` invalidates any entry of an older segment within `range`.
    fileprivate func concerns(_ range: ClosedRange<LogIndex>) -> Bool {
        range.lowerBound <= through || range.upperBound >= from
    }
}
