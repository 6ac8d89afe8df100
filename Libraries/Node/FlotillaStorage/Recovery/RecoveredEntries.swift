import FlotillaWire
import NIOCore

/// The entries of one server that recovery has collected from the write-ahead log.
///
/// Entries that an `EntryFilter` omits count as present, but their bytes are not in memory.
struct RecoveredEntries {
    /// The entries after the last omitted entry.
    let table: MemoryTable
    /// The index of the first entry. If there is none, the index that the first one must have.
    private(set) var firstIndex: LogIndex
    /// The index of the last entry. If there is none, the index before `firstIndex`.
    private(set) var lastIndex: LogIndex

    /// No entries yet. The first one must directly follow `base`.
    init(after base: LogIndex) {
        table = MemoryTable(after: base)
        firstIndex = base.next
        lastIndex = base
    }

    /// Removes the entries from an index on. The index may be below `firstIndex`, in segments.
    mutating func truncate(from index: LogIndex) {
        guard index <= lastIndex else { return }
        guard index >= firstIndex else {
            reset(after: index.previous)
            return
        }
        if index >= table.firstIndex { table.truncate(from: index) } else { table.reset(after: index.previous) }
        lastIndex = index.previous
    }

    /// Removes all entries. The next one must directly follow `base`.
    mutating func reset(after base: LogIndex) {
        table.reset(after: base)
        firstIndex = base.next
        lastIndex = base
    }

    /// Adds the entries of a record from `first` on, which must directly follow the last entry here.
    mutating func append(_ record: EntriesRecord, from first: LogIndex, loadingFrom firstLoaded: LogIndex) {
        let start = min(max(first, firstLoaded), record.last.next)
        if start > first { table.reset(after: start.previous) }
        if start <= record.last {
            table.append(record.bytes(from: start), first: start, count: record.last - start + 1)
        }
        lastIndex = record.last
    }

    /// Adds the entries of another collection from `first` on, which must directly follow the last entry here.
    mutating func append(_ other: RecoveredEntries, from first: LogIndex) {
        let start = max(first, other.table.firstIndex)
        if start > first { table.reset(after: start.previous) }
        if start <= other.lastIndex {
            for region in other.table.regions(from: start, through: other.lastIndex) {
                table.append(region.bytes, first: region.first, count: region.count)
            }
        }
        lastIndex = other.lastIndex
    }
}

extension EntriesRecord {
    /// The encoded entries from an index on.
    fileprivate func bytes(from index: LogIndex) -> ByteBuffer {
        guard index > first else { return bytes }
        var rest = bytes
        rest.moveReaderIndex(forwardBy: bytes.withUnsafeReadableBytes { EntryRun.byteCount(of: index - first, in: $0) })
        return rest
    }
}
