import DequeModule
import FlotillaWire
import NIOCore

/// The chunks of a snapshot that are on their way to one member.
///
/// A request acknowledges the chunks before its position. The sender may run ahead of the requests, so that a long round
/// trip does not limit the speed.
struct ChunkStream {
    /// How far a sender runs ahead. That fills 260 Mbit/s at a round trip of 250 ms.
    static let aheadBytes = 8 << 20

    private var sent = Deque<(position: SnapshotPosition, bytes: Int, mark: PingExchange.Mark)>()
    /// Invariant: the total size of `sent`.
    private var sentBytes = 0
    /// How many bytes of the snapshot the member has acknowledged.
    private(set) var acknowledgedBytes = 0
    private var lastRequest: SnapshotPosition?
    /// The chunk that is being read, or waits for the connection.
    private(set) var preparing: SnapshotPosition?
    /// The chunk after the last one that was sent.
    private var following: SnapshotPosition?

    /// - Returns: whether the chunk must be read. It need not if it is on its way.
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

    /// Notes that the prepared chunk was sent.
    ///
    /// - Parameter hasEntries: whether live entries follow the snapshot's file.
    mutating func send(_ part: SnapshotPart, hasEntries: Bool, _ pings: PingExchange) {
        sent.append((part.position, part.byteCount, pings.mark))
        sentBytes += part.byteCount
        (preparing, following) = (nil, part.nextPosition(hasEntries: hasEntries))
    }

    /// The chunk to read before it is requested, if any.
    mutating func readAhead() -> SnapshotPosition? {
        guard preparing == nil, sentBytes < Self.aheadBytes else { return nil }
        preparing = following.take()
        return preparing
    }
}

/// The chunks that have come while an earlier one was being written.
struct EarlyChunks {
    private var parts = Deque<SnapshotPart>()
    private var bytes = 0

    /// A chunk beyond the limit is dropped, and requested later.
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

    /// Where the next chunk begins; `nil` after the last.
    fileprivate func nextPosition(hasEntries: Bool) -> SnapshotPosition? {
        switch (content, position) {
        case (.file(let bytes, let length), .file(let offset)) where bytes.readableBytes > 0:
            let end = offset + UInt64(bytes.readableBytes)
            return end < length ? .file(offset: end) : hasEntries ? .entries(after: .zero) : nil
        case (.entries(let entries, more: true), _): return Self.lastIndex(of: entries).map { .entries(after: $0) }
        default: return nil
        }
    }

    /// - Parameter entries: verified when they were read.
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
