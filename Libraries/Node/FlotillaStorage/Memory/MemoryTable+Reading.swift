import DequeModule
import FlotillaWire
import NIOCore

extension MemoryTable {
    /// Finds the longest prefix of the range `from...through` that fits into `limit` bytes, and returns the prefix's
    /// last index and size. The prefix includes at least one entry, even if that entry exceeds the limit.
    ///
    /// Entries are scanned individually only where the range begins or ends inside a batch.
    package func extent(
        from: LogIndex, through: LogIndex, bytes limit: Int
    ) -> (through: LogIndex, bytes: Int) {
        precondition(from <= through && contains(from) && contains(through), "a range that is not in the table")
        if from == newest.index, through == lastIndex, tail.bytes.readableBytes - newest.offset <= limit {
            return (through, tail.bytes.readableBytes - newest.offset)
        }
        var used = 0
        var next = from
        while next <= through {
            let run = run(from: next, through: through)
            guard used + run.bytes.readableBytes <= limit else {
                let fit = run.extent(from: next, through: through, bytes: limit - used)
                return next == from || used + fit.bytes <= limit
                    ? (fit.through, used + fit.bytes) : (next.previous, used)
            }
            used += run.bytes.readableBytes
            next = run.last.next
        }
        return (through, used)
    }

    /// Returns the longest prefix of the range `from...through` that is stored contiguously. The result shares memory
    /// with the table.
    @inline(__always)
    package func run(from: LogIndex, through: LogIndex) -> Region {
        precondition(from <= through && contains(from) && contains(through), "a range that is not in the table")
        if from == newest.index, through == lastIndex {
            var bytes = tail.bytes
            bytes.moveReaderIndex(forwardBy: newest.offset)
            return Region(first: from, count: through - from + 1, bytes: bytes)
        }
        return olderRun(from: from, through: through)
    }

    private func olderRun(from: LogIndex, through: LogIndex) -> Region {
        let batch = batch(with: from)
        return part(of: batch, from: from, through: min(through, batch.last))
    }

    /// Like `run`, but also caches the position at which the read stopped, so that the next sequential read needs no
    /// scan. Intended for the single reader that applies the entries in order.
    package func readOn(from: LogIndex, through: LogIndex) -> Region {
        let start = from == newest.index ? newest.offset : offset(of: from, in: batch(with: from))
        let run = run(from: from, through: through)
        cursor = Position(index: run.last.next, offset: start + run.bytes.readableBytes)
        return run
    }

    /// The encoded entries of a range, as slices that share memory with the table.
    package func slices(from: LogIndex, through: LogIndex) -> [ByteBuffer] {
        regions(from: from, through: through).map(\.bytes)
    }

    /// The entries of a range as contiguous regions with their indexes. Empty for an empty range.
    package func regions(from: LogIndex, through: LogIndex) -> [Region] {
        var regions: [Region] = []
        var next = from
        while next <= through {
            let run = run(from: next, through: through)
            regions.append(run)
            next = run.last.next
        }
        return regions
    }

    /// Returns the first index of the longest run of entries that ends at `last` and fits into `limit` bytes.
    package func start(ofBytes limit: Int, through last: LogIndex) -> LogIndex {
        var excess = byteCount(through: last) - limit
        var next = firstIndex
        while excess > 0, next <= min(last, lastIndex) {
            let dropped = extent(from: next, through: min(last, lastIndex), bytes: excess)
            excess -= dropped.bytes
            next = dropped.through.next
        }
        return next
    }

    /// Returns the total size in bytes of the table's entries up to and including `last`.
    package func byteCount(through last: LogIndex) -> Int {
        guard last >= firstIndex, !isEmpty else { return 0 }
        return extent(from: firstIndex, through: min(last, lastIndex), bytes: .max).bytes
    }

    /// The batch that contains an index.
    func batch(with index: LogIndex) -> Region {
        if tail.first <= index { return tail }
        var low = 0
        var high = closed.count - 1
        while low < high {
            let middle = (low + high + 1) / 2
            if closed[middle].first <= index { low = middle } else { high = middle - 1 }
        }
        return closed[low]
    }

    /// Returns the entries `first` through `last` of a batch, as a slice that shares the batch's memory.
    @inline(__always)
    func part(of batch: Region, from first: LogIndex, through last: LogIndex) -> Region {
        let start = offset(of: first, in: batch)
        let end = offset(of: last.next, in: batch, after: Position(index: first, offset: start))
        return Region(first: first, count: last - first + 1, bytes: batch.slice(start, end - start))
    }

    /// Returns the byte offset of an entry in its batch, or the batch's size if `index` directly follows the batch.
    /// Scans forward from the nearest known position.
    @inline(__always)
    func offset(of index: LogIndex, in batch: Region, after known: Position? = nil) -> Int {
        if index - batch.first == batch.count { return batch.bytes.readableBytes }
        var nearest = known ?? Position(index: batch.first, offset: 0)
        if cursor.index > nearest.index, cursor.index <= index { nearest = cursor }
        if newest.index > nearest.index, newest.index <= index { nearest = newest }
        guard nearest.index < index else { return nearest.offset }
        return batch.bytes.withUnsafeReadableBytes { bytes in
            let rest = UnsafeRawBufferPointer(rebasing: bytes[nearest.offset...])
            return nearest.offset + EntryRun.byteCount(of: index - nearest.index, in: rest)
        }
    }
}

extension MemoryTable.Region {
    /// Finds the longest prefix of the range `first...last` that is in this region and fits into `limit` bytes, and
    /// returns the prefix's last index and size. The prefix includes at least one entry.
    package func extent(
        from first: LogIndex, through last: LogIndex, bytes limit: Int
    ) -> (through: LogIndex, bytes: Int) {
        let start = offset(of: first)
        let wanted = min(last, self.last) - first + 1
        let fit = bytes.withUnsafeReadableBytes { bytes -> (count: Int, bytes: Int) in
            let rest = UnsafeRawBufferPointer(rebasing: bytes[start...])
            let fit = EntryRun.prefix(of: wanted, in: rest, limit: limit)
            return fit.count > 0 ? fit : (1, EntryRun.byteCount(of: 1, in: rest))
        }
        return (first + (fit.count - 1), fit.bytes)
    }

    /// Copies the encoded entries at these indexes, which must be in ascending order.
    func entries(at indexes: ArraySlice<LogIndex>) -> ByteBuffer {
        var copies = ByteBuffer()
        bytes.withUnsafeReadableBytes { bytes in
            guard let base = bytes.baseAddress else { return }
            var (place, offset) = (first, 0)
            for index in indexes {
                while place < index {
                    offset += EntryRun.length(at: base + offset)
                    place = place.next
                }
                let length = EntryRun.length(at: base + offset)
                copies.writeBytes(UnsafeRawBufferPointer(rebasing: bytes[offset..<offset + length]))
            }
        }
        return copies
    }

    /// The encoded entries of a range, as a slice that shares memory with the region.
    package func slice(from first: LogIndex, through last: LogIndex) -> ByteBuffer {
        let start = offset(of: first)
        return slice(start, offset(of: last.next) - start)
    }
}
