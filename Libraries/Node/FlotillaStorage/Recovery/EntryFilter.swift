import FlotillaWire
import NIOCore

/// Decides which entries of the write-ahead log recovery loads into memory. Indexes and terms are replayed for all
/// entries.
///
/// In a long write-ahead log, segments or snapshots have replaced most entries. Which entries they have replaced is
/// certain only after the whole log has been read, so the first pass assumes that all segments are valid. If the first
/// pass omits a needed entry, recovery reads the log again with an exact filter.
struct EntryFilter {
    private static let never = LogIndex(Limits.position).next

    private var firstIndexes: [ServerUID: LogIndex] = [:]
    private var firstIndexOfOthers = LogIndex.zero
    private var budget = Int.max

    static let all = EntryFilter()
    static let nothing = EntryFilter(exactly: [:])

    private init() {}

    /// Creates a filter that skips the entries that each member's segments and snapshot appear to replace.
    ///
    /// - Parameter budget: the maximum number of bytes to load. The limit is necessary because the entries may belong
    ///   to members that a later record deletes.
    init(trusting files: [ServerUID: ServerFiles], budget: Int) {
        firstIndexes = files.mapValues { max($0.base.lastIndex, $0.lastDeadIndex).next }
        self.budget = budget
    }

    /// Creates a filter that loads each listed member's entries from the given index on, and no entries of other
    /// members.
    init(exactly firstIndexes: [ServerUID: LogIndex]) {
        self.firstIndexes = firstIndexes
        firstIndexOfOthers = Self.never
    }

    /// Returns the lowest index that should be loaded from `record`, and charges the record to the memory budget.
    mutating func firstIndex(toLoad record: EntriesRecord) -> LogIndex {
        let first = firstIndexes[record.uid] ?? firstIndexOfOthers
        if record.last >= first { budget -= record.bytes.readableBytes }
        return budget < 0 ? Self.never : first
    }
}
