import FlotillaWire

/// Tracks the log entries that a member's newest snapshot still needs (its live entries), and which of these entries
/// are missing.
struct LiveEntries {
    private let live: LiveIndexes
    private let segments: SegmentSet?
    /// The index range of the member's entries in the write-ahead log.
    private let logged: (first: LogIndex, last: LogIndex)
    private var lost: [LogIndex] = []

    /// - Parameters:
    ///   - live: the entries that the snapshot needs.
    ///   - server: the member with its files; `nil` if the write-ahead log has no record of the member, in which case
    ///     no entry is needed.
    init(_ live: LiveIndexes, _ server: RecoveredServer?) {
        self.live = server == nil ? LiveIndexes() : live
        segments = server?.files?.segments
        logged = (server?.firstUnflushedIndex ?? .zero, server?.entries.lastIndex ?? .zero)
        guard let segments else { return }
        // Don't count entries in unreadable segments as missing, because those segments are reported as corrupted.
        let unreadable = segments.members.filter { !$0.segment.isReadable }.compactMap(\.range)
        lost = self.live.ascending.filter { index in
            !isLogged(index) && segments.lookUp(index) == nil && !unreadable.contains { $0.contains(index) }
        }
    }

    private func isLogged(_ index: LogIndex) -> Bool { index >= logged.first && index <= logged.last }

    /// Returns the indexes of the live entries that the segment with this number must contain.
    func wanted(of number: UInt64) -> [LogIndex] {
        guard let slice = segments?.shown.first(where: { $0.segment.number == number }) else { return [] }
        return live.within(slice.range.lowerBound, through: slice.range.upperBound).filter { !isLogged($0) }
    }

    /// Records live entries that were not found in the segment that should contain them.
    mutating func add(missing: [LogIndex]) { lost += missing }

    /// The missing live entries, grouped into index ranges, with the number of missing entries in each range. No range
    /// includes a live entry that exists.
    var missing: [(range: ClosedRange<LogIndex>, count: Int)] {
        let sorted = LiveIndexes(lost).ascending
        var stretches: [(range: ClosedRange<LogIndex>, count: Int)] = []
        for index in sorted {
            if let last = stretches.last, live.within(last.range.lowerBound, through: index).count == last.count + 1 {
                stretches[stretches.count - 1] = (last.range.lowerBound...index, last.count + 1)
            } else {
                stretches.append((index...index, 1))
            }
        }
        return stretches
    }
}
