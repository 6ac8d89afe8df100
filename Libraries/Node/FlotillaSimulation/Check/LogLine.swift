import FlotillaWire
import NIOCore

/// The checker's summary of an entry in a member's Raft log.
struct LogLine: Equatable {
    var term: Term
    /// A checksum of the entry's kind and body.
    var checksum: UInt32
}

extension LogLine {
    /// A placeholder for an entry that is no longer available because a snapshot covers it.
    static let covered = LogLine(term: .zero, checksum: 0)

    /// Summarises an entry from its header.
    init(_ header: EntryHeader) {
        self.init(term: header.term, checksum: header.bodyChecksum ^ UInt32(header.kind.rawValue) << 24)
    }

    /// Returns the summaries of the consecutive entries in a buffer.
    static func read(_ entries: ByteBuffer) -> [LogLine] {
        var lines: [LogLine] = []
        forEachEntry(in: entries) { lines.append(LogLine($0)) }
        return lines
    }

    /// Calls `body` with the header of each entry.
    static func forEachEntry(in entries: ByteBuffer, _ body: (EntryHeader) -> Void) {
        entries.withUnsafeReadableBytes { bytes in
            var position = 0
            while let base = bytes.baseAddress, position + EntryHeader.byteCount <= bytes.count,
                let header = EntryHeader.loadTrusted(from: base + position)
            {
                body(header)
                position += header.entryLength
            }
        }
    }
}
