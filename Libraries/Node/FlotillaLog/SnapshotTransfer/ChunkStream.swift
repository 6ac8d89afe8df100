import DequeModule
import FlotillaWire
import NIOCore

/// The sender's record of the snapshot chunks that are in flight to one member.
///
/// A request for a chunk acknowledges all earlier chunks. The sender may send chunks before they are requested, so that
/// a long round-trip time does not limit the throughput.
struct ChunkStream {
    /// The maximum size of the unacknowledged chunks, in bytes. This window sustains 260 Mbit/s at a round-trip time of
    /// 250 ms.
    static let aheadBytes = 8 << 20

    private var sent = Deque<(position: SnapshotPosition, bytes: Int, mark: PingExchange.Mark)>()
    /// The total size of the chunks in `sent`.
    private var sentBytes = 0
    /// How many bytes of the snapshot the member has acknowledged.
    private(set) var acknowledgedBytes = 0
    private var lastRequest: SnapshotPosition?
    /// The position of the chunk that is being read from disk or is queued for the connection.
    private(set) var preparing: SnapshotPosition?
    /// The position of the chunk that follows the last chunk sent.
    private var following: SnapshotPosition?

    /// Handles the receiver's request for the chunk at `position`, which acknowledges all earlier chunks.
    ///
    /// - Returns: Whether the chunk must be read from disk. The result is `false` if the chunk is already being read or
    ///   is still in flight.
    mutating func request(_ position: SnapshotPosition, _ pings: PingExchange) -> Bool {
        let isRepeated = exchange(&lastRequest, with: position) == position
        while let first = sent.first, first.position != position {
            sentBytes -= sent.removeFirst().bytes
            acknowledgedBytes += first.bytes
        }
        precondition(
            sent.isEmpty ? sentBytes == 0 : sentBytes >= 0, "\(sentBytes) bytes are counted for \(sent.count) chunks")
        if position == .file(offset: 0) { acknowledgedBytes = 0 }
        if sent.first.map({ !isRepeated || !pings.hasPassed($0.mark) }) ?? (preparing == position) { return false }
        (sent, sentBytes, preparing, following) = ([], 0, position, nil)
        return true
    }

    /// Records that a chunk could not be read, so that the next request for the chunk reads it again.
    mutating func readFailed(at position: SnapshotPosition) { if preparing == position { preparing = nil } }

    /// Records that the chunk at `preparing` has been sent.
    ///
    /// - Parameter hasEntries: Whether the snapshot refers to log entries, which are sent after the snapshot's file.
    mutating func send(_ part: SnapshotPart, hasEntries: Bool, _ pings: PingExchange) {
        sent.append((part.position, part.byteCount, pings.mark))
        sentBytes += part.byteCount
        (preparing, following) = (nil, part.nextPosition(hasEntries: hasEntries))
    }

    /// Returns the position of the next chunk to read before the receiver requests it. Returns `nil` if a chunk is
    /// already being read, the window is full or no chunk is left.
    mutating func readAhead() -> SnapshotPosition? {
        guard preparing == nil, sentBytes < Self.aheadBytes else { return nil }
        preparing = following.take()
        return preparing
    }
}

/// Buffers the snapshot chunks that arrive while an earlier chunk is being written.
struct EarlyChunks {
    private var parts = Deque<SnapshotPart>()
    private var bytes = 0

    /// Buffers a chunk. If the buffer is full, the chunk is dropped, and the receiver requests it again later.
    mutating func add(_ part: SnapshotPart) {
        guard bytes < ChunkStream.aheadBytes else { return }
        parts.append(part)
        bytes += part.byteCount
    }

    /// Removes the chunk at a position, and drops the chunks that arrived before that chunk.
    mutating func remove(at position: SnapshotPosition) -> SnapshotPart.Content? {
        while let part = parts.popFirst() {
            bytes -= part.byteCount
            if part.position == position { return part.content }
        }
        return nil
    }
}

extension SnapshotPart {
    fileprivate var byteCount: Int {
        switch content {
        case .file(let bytes, _), .entries(let bytes, _): bytes.readableBytes
        case .gone: 0
        }
    }

    /// Returns the position of the next chunk, or `nil` if this chunk is the last.
    fileprivate func nextPosition(hasEntries: Bool) -> SnapshotPosition? {
        switch (content, position) {
        case (.file(let bytes, let length), .file(let offset)) where bytes.readableBytes > 0:
            let end = offset + UInt64(bytes.readableBytes)
            return end < length ? .file(offset: end) : hasEntries ? .entries(after: .zero) : nil
        case (.entries(let entries, more: true), _): return Self.lastIndex(of: entries).map { .entries(after: $0) }
        default: return nil
        }
    }

    /// Returns the index of the last entry in `entries`. The entries are not verified again, because they were verified
    /// when they were read from disk.
    private static func lastIndex(of entries: ByteBuffer) -> LogIndex? {
        entries.withUnsafeReadableBytes { bytes in
            var (offset, last) = (0, LogIndex?.none)
            while offset + EntryHeader.byteCount <= bytes.count, let base = bytes.baseAddress,
                let header = EntryHeader.loadTrusted(from: base + offset)
            {
                (offset, last) = (offset + header.entryLength, header.index)
            }
            return last
        }
    }
}
