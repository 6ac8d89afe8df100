import FlotillaWire
import NIOCore

/// The entries of one member that recovery has collected from the write-ahead log.
///
/// Entries that an `EntryFilter` omits count as present, but their bytes are not in memory.
struct RecoveredEntries {
    /// The entries that are loaded into memory, which are all entries after the last entry that the `EntryFilter`
    /// omitted.
    let table: MemoryTable
    /// The index of the first entry. If the collection is empty, the index that the next entry must have.
    private(set) var firstIndex: LogIndex
    /// The index of the last entry. If the collection is empty, the index before `firstIndex`.
    private(set) var lastIndex: LogIndex

    /// Creates an empty collection whose first entry must directly follow `base`.
    init(after base: LogIndex) {
        table = MemoryTable(after: base)
        firstIndex = base.next
        lastIndex = base
    }

    /// Removes the entries from `index` on. `index` may be below `firstIndex` if the truncation also affects entries in
    /// segments.
    mutating func truncate(from index: LogIndex) {
        guard index <= lastIndex else { return }
        guard index >= firstIndex else {
            reset(after: index.previous)
            return
        }
        if index >= table.firstIndex { table.truncate(from: index) } else { table.reset(after: index.previous) }
        lastIndex = index.previous
    }

    /// Removes all entries. The next entry must directly follow `base`.
    mutating func reset(after base: LogIndex) {
        table.reset(after: base)
        firstIndex = base.next
        lastIndex = base
    }

    /// Adds the entries of a record from `first` on, and loads only those from `firstLoaded` on into memory. `first`
    /// must directly follow `lastIndex`.
    mutating func append(_ record: EntriesRecord, from first: LogIndex, loadingFrom firstLoaded: LogIndex) {
        let start = min(max(first, firstLoaded), record.last.next)
        if start > first { table.reset(after: start.previous) }
        if start <= record.last {
            table.append(record.bytes(from: start), first: start, count: record.last - start + 1)
        }
        lastIndex = record.last
    }

    /// Adds the entries of another collection from `first` on. `first` must directly follow `lastIndex`.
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
