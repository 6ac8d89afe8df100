import FlotillaWire

/// The entries that a server's newest snapshot needs, and those of them that are missing.
struct LiveEntries {
    private let live: LiveIndexes
    private let segments: SegmentSet?
    /// The entries in the write-ahead log.
    private let logged: (first: LogIndex, last: LogIndex)
    private var lost: [LogIndex] = []

    /// - Parameters:
    ///   - live: the entries that the snapshot needs.
    ///   - server: the server with its files; `nil` if it is not in the write-ahead log, so that no entry is needed.
    init(_ live: LiveIndexes, _ server: RecoveredServer?) {
        self.live = server == nil ? LiveIndexes() : live
        segments = server?.files?.segments
        logged = (server?.firstUnflushedIndex ?? .zero, server?.entries.lastIndex ?? .zero)
        guard let segments else { return }
        // Entries in damaged segments are reported as damage.
        let unreadable = segments.members.filter { !$0.segment.isReadable }.compactMap(\.range)
        lost = self.live.ascending.filter { index in
            !isLogged(index) && segments.lookUp(index) == nil && !unreadable.contains { $0.contains(index) }
        }
    }

    private func isLogged(_ index: LogIndex) -> Bool { index >= logged.first && index <= logged.last }

    /// The entries that a segment must contain.
    func wanted(of number: UInt64) -> [LogIndex] {
        guard let slice = segments?.shown.first(where: { $0.segment.number == number }) else { return [] }
        return live.within(slice.range.lowerBound, through: slice.range.upperBound).filter { !isLogged($0) }
    }

    /// Adds entries that are missing in a segment.
    mutating func add(missing: [LogIndex]) { lost += missing }

    /// The missing entries, as ranges without any needed entry that exists, and the number of entries in each.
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
