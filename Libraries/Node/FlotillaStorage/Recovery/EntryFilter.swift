import FlotillaWire
import NIOCore

/// Decides which entries of the write-ahead log are loaded into memory. Indexes and terms are replayed for all entries.
///
/// A long log mostly has entries that segments or snapshots have replaced. Only the end of the log shows for certain which
/// entries those are, so the first filter assumes that all segments are valid. If that omits a needed entry, recovery reads
/// the log again with an exact filter.
struct EntryFilter {
    private static let never = LogIndex(Limits.position).next

    private var firstIndexes: [ServerUID: LogIndex] = [:]
    private var firstIndexOfOthers = LogIndex.zero
    private var budget = Int.max

    static let all = EntryFilter()
    static let nothing = EntryFilter(exactly: [:])

    private init() {}

    /// - Parameter budget: after so many bytes, nothing more is loaded. The entries may belong to deleted servers.
    init(trusting files: [ServerUID: ServerFiles], budget: Int) {
        firstIndexes = files.mapValues { max($0.base.lastIndex, $0.lastDeadIndex).next }
        self.budget = budget
    }

    /// Loads the entries of these servers from an index on, and no entries of other servers.
    init(exactly firstIndexes: [ServerUID: LogIndex]) {
        self.firstIndexes = firstIndexes
        firstIndexOfOthers = Self.never
    }

    /// The index from which on the entries of the next record are loaded.
    mutating func firstIndex(toLoad record: EntriesRecord) -> LogIndex {
        let first = firstIndexes[record.uid] ?? firstIndexOfOthers
        if record.last >= first { budget -= record.bytes.readableBytes }
        return budget < 0 ? Self.never : first
    }
}
