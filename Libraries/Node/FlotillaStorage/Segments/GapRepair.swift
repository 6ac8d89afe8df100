import FlotillaWire
import NIOCore

/// The parameters for a job that finds or restores log entries that a snapshot needs but that no segment contains,
/// because a segment file is missing.
package struct GapsOrder: Sendable {
    /// The snapshot that lists the live entries, which are the entries that the state machine still needs.
    package var snapshot: SnapshotFile
    /// The segments of the member.
    package var segments: SegmentSet
    /// The first index whose entry is in the memory table. Only earlier entries must be in segments.
    package var end: LogIndex
    /// The number of the first new segment, and a random salt.
    package var number: UInt64
    package var salt: UInt64

    package init(snapshot: SnapshotFile, segments: SegmentSet, end: LogIndex, number: UInt64, salt: UInt64) {
        self.snapshot = snapshot
        self.segments = segments
        self.end = end
        self.number = number
        self.salt = salt
    }
}

/// A background job that restores entries that a snapshot needs and whose segment files are missing.
struct GapRepair {
    let files: SegmentFiles
    let order: GapsOrder
    let live: LiveIndexes
    let limits: SegmentLimits

    /// Returns the indexes of the entries that the snapshot needs but that no segment contains.
    ///
    /// After a compaction, one segment can contain the entries on both sides of a gap. The segment's index range then
    /// includes the missing entries, so this method must read the segment's index to find them.
    ///
    /// - Throws: file system errors, except errors that indicate corruption.
    func missing() async throws(StorageError) -> [LogIndex] {
        guard order.end > LogIndex(1) else { return [] }
        var missing: [LogIndex] = []
        var last: (segment: UInt64, index: SegmentIndex?)?
        for index in live.within(LogIndex(1), through: min(order.snapshot.index, order.end.previous)) {
            guard let segment = order.segments.lookUp(index) else {
                missing.append(index)
                continue
            }
            if last?.segment != segment.number { last = (segment.number, try await self.index(of: segment)) }
            if last?.index?.position(of: index) == nil { missing.append(index) }
        }
        return missing
    }

    /// Reads the index of a segment. Returns `nil` if the file is missing or too corrupted to locate its entries.
    private func index(of segment: Segment) async throws(StorageError) -> SegmentIndex? {
        do throws(StorageError) {
            let file = try await files.openWhole(segment)
            // The file was only read, so a failed close loses nothing.
            _ = try? await files.files.perform(.close(file.file))
            return file.index
        } catch {
            guard error.cause?.isOfCorruption ?? true else { throw error }
            return nil
        }
    }

    /// Writes entries to new segments, which are durable when this method returns.
    ///
    /// The index ranges of segments must not overlap, so a new segment ends wherever an existing segment holds the next
    /// entries.
    ///
    /// - Parameter found: encoded and verified entries, in ascending order.
    /// - Throws: errors of the file system. In that case the member's segments are unchanged.
    func write(_ found: ByteBuffer) async throws(StorageError) -> [Segment] {
        var written: [Segment] = []
        var number = order.number
        do throws(StorageError) {
            for group in groups(of: found) {
                // Label the new segment as a compacted segment that replaces an unused segment number. Unlike a flushed
                // segment, such a segment invalidates no entries of existing segments.
                var sequence = SegmentSequence(
                    files, kind: .compacted(replaces: number...number), limits: .format, from: number + 1,
                    salt: order.salt)
                try await sequence.append(group)
                written += try await sequence.finish()
                number += 2
            }
        } catch {
            await files.discard(written.map(\.number))
            throw error
        }
        return written
    }

    private func groups(of found: ByteBuffer) -> [ByteBuffer] {
        var groups: [ByteBuffer] = []
        var last = LogIndex.zero
        var count = 0
        var rest = found
        while let entry = rest.readEntry() {
            let isApart = order.segments.lastShown(through: entry.index) > last
            let isFull = count == limits.maxEntries || (groups.last?.readableBytes ?? 0) >= limits.maxBytes
            if groups.isEmpty || isApart || isFull {
                groups.append(ByteBuffer())
                count = 0
            }
            groups[groups.count - 1].writeImmutableBuffer(entry.bytes)
            count += 1
            last = entry.index
        }
        return groups
    }
}

extension ByteBuffer {
    /// Removes and returns the first entry of the buffer. The entry must already have been verified.
    fileprivate mutating func readEntry() -> (index: LogIndex, bytes: ByteBuffer)? {
        let header = withUnsafeReadableBytes { bytes in
            bytes.count >= EntryHeader.byteCount ? bytes.baseAddress.flatMap { EntryHeader.loadTrusted(from: $0) } : nil
        }
        guard let header, let bytes = readSlice(length: header.entryLength) else { return nil }
        return (header.index, bytes)
    }
}
