import FlotillaWire

/// Segments to rewrite as one.
package struct SegmentGroup: Sendable, Equatable {
    /// A segment, and the range that it shows.
    struct Member: Sendable, Equatable {
        var segment: Segment
        var range: ClosedRange<LogIndex>?

        /// The live indexes that it shows.
        func indexes(in live: LiveIndexes) -> ArraySlice<LogIndex> {
            range.map { live.within($0.lowerBound, through: $0.upperBound) } ?? []
        }
    }

    /// Adjacent segments, oldest first. Their ranges ascend.
    let members: [Member]

    /// The segments, oldest first.
    package var segments: [Segment] { members.map(\.segment) }
}

/// How many entries of a segment are live, and how long they are together.
struct LiveShare: Sendable, Equatable {
    var count = 0
    var bytes = 0

    /// What they take in a file, with their records in its index.
    var storedBytes: Int { bytes + count * SegmentIndex.recordBytes }
}

extension LiveShare {
    init(allOf segment: Segment) { self.init(count: segment.count, bytes: segment.entryBytes) }
}

/// Decides which segments can be deleted or should be rewritten, because a snapshot covers their entries.
extension SegmentSet {
    /// The number of small segments from which on merging them is worthwhile.
    static let manySegments = 8

    /// Minor compaction: finds segments without live entries, all of whose visible entries a snapshot covers.
    ///
    /// A segment stays if its removal would make an older entry visible again that is live or behind the snapshot. So
    /// there may be more once the first ones are removed.
    ///
    /// - Parameters:
    ///   - snapshot: the last entry that a durable snapshot covers.
    ///   - live: the entries up to there that the state machine still needs.
    /// - Returns: their numbers. Remove them from the set, then delete their files.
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
        // A segment with truncated entries must stay in the set until its file is gone, because that is how the set
        // knows that the truncation must be remembered.
        guard member.lastTruncated <= snapshot else { return false }
        guard let range = member.range else { return true }
        return range.upperBound <= snapshot && live.within(range.lowerBound, through: range.upperBound).isEmpty
    }

    /// The ranges that a segment does not show now, and would show if newer segments hid no more than `hidden`.
    /// Truncations don't count here, because no file contains them.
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

    /// The segments that a major compaction may rewrite: those that can be read, and all of whose visible entries a
    /// snapshot covers.
    func rewritable(through snapshot: LogIndex) -> [SegmentGroup.Member] {
        members.filter { $0.segment.isReadable && $0.range.map { $0.upperBound <= snapshot } ?? true }
            .map { SegmentGroup.Member(segment: $0.segment, range: $0.range) }
    }

    /// Major compaction: finds runs of adjacent segments of which less than half is live, or which are many and small.
    ///
    /// The live entries of a group fit into one segment. Remove the disposable segments first.
    ///
    /// - Parameters:
    ///   - live: what is live in the segments that may be rewritten, by their numbers.
    ///   - isThorough: whether segments count of which less than three quarters are live.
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

    /// All members with the size of their live entries; `nil` for those that must not be rewritten.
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

    /// The longest runs of wanted members whose live entries fit into one segment, without other visible entries in
    /// between.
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

/// A segment, and what is live in it.
private struct WeighedSegment {
    let member: SegmentGroup.Member
    /// The position of its range among all visible ones.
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
    /// Whether rewriting frees more bytes than it copies, or merges many segments.
    fileprivate var isWorthwhile: Bool {
        let all = reduce(0) { $0 + LiveShare(allOf: $1.member.segment).storedBytes }
        return count >= SegmentSet.manySegments || reduce(0) { $0 + $1.live.storedBytes } < all / 2
    }

    fileprivate var group: SegmentGroup { SegmentGroup(members: map(\.member)) }
}

extension Segment.Hiding {
    /// Whether it hides any entry in a range of an older segment.
    fileprivate func concerns(_ range: ClosedRange<LogIndex>) -> Bool {
        range.lowerBound <= through || range.upperBound >= from
    }
}
