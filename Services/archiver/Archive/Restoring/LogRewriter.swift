import FlotillaWire
import NIOCore

/// Adapts the entries of an archived log to a new cluster. A membership change becomes a noop, since the new cluster
/// has other members. The entry that ended the old cluster is dropped, with all entries after it.
struct LogRewriter {
    private let target: RestoreTarget
    /// The machine version in effect.
    private(set) var version: MachineVersion
    /// The last entry that was returned; at first, the snapshot's last entry.
    private(set) var last: (index: LogIndex, term: Term, time: UInt64)
    /// Whether the target or the end of the old cluster has been reached.
    private(set) var isAtEnd = false
    /// The old cluster's last change of members among the returned entries.
    private(set) var configuration: ClusterConfiguration?
    /// How many of the returned entries are not from the old log.
    private var added: UInt64 = 0

    /// - Parameters:
    ///   - last: the last entry of the snapshot that the log follows.
    ///   - version: the machine version in effect at that entry.
    init(after last: (index: LogIndex, term: Term, time: UInt64), version: MachineVersion, to target: RestoreTarget) {
        self.last = last
        self.version = version
        self.target = target
    }

    /// Returns the entries after `last` and up to the target, rewritten for the new cluster.
    ///
    /// - Throws: `ArchiveError` with `damaged`.
    mutating func rewrite(_ entries: ByteBuffer) throws(ArchiveError) -> ByteBuffer {
        var rest = entries
        var written = ByteBuffer()
        while !isAtEnd, let (header, bytes) = try EntryReading.next(&rest, "the archived log") {
            // The cluster may have lost an entry that its snapshot includes, and have another one in its place.
            guard header.index != last.index || header.term == last.term else {
                throw ArchiveError(
                    .different,
                    """
                    entry \(header.index) is of term \(header.term) in the archived log, and of term \(last.term) in \
                    the snapshot: the cluster has lost committed entries. Begin with a later snapshot
                    """)
            }
            if header.index <= last.index { continue }
            guard header.index == last.index.next, header.term >= last.term else {
                throw ArchiveError(.damaged, "the archived log has entry \(header.index) after entry \(last.index)")
            }
            guard target.includes(header), header.kind != .endOfLife else {
                isAtEnd = true
                break
            }
            last = (header.index, header.term, header.time)
            switch header.kind {
            case .configuration:
                var body = bytes
                body.moveReaderIndex(forwardBy: EntryHeader.byteCount)
                var reader = WireReader(body)
                // One of a later release may be unreadable. The state does not depend on it.
                configuration = (try? ClusterConfiguration(whole: &reader)) ?? configuration
                written.writeEntry(.noop, noopBody, at: last.index, last.term, time: last.time)
            case .noop:
                if let number: UInt32 = bytes.getInteger(
                    at: bytes.readerIndex + EntryHeader.byteCount, endianness: .little)
                {
                    version = MachineVersion(number)
                }
                written.writeImmutableBuffer(bytes)
            default: written.writeImmutableBuffer(bytes)
            }
        }
        return written
    }

    private var noopBody: ByteBuffer {
        var body = ByteBuffer()
        body.writeInteger(version.rawValue, endianness: .little)
        return body
    }

    /// Returns a new noop entry that follows `last`.
    ///
    /// - Parameter floor: what the machine raises its numbers to.
    mutating func noop(floor: UInt64? = nil) -> ByteBuffer {
        let place = (index: last.index.next, term: last.term, time: last.time)
        var entry = ByteBuffer()
        var body = noopBody
        if let floor { body.writeLittle(floor) }
        entry.writeEntry(.noop, body, at: place.index, place.term, time: place.time)
        added += 1
        last = place
        return entry
    }

    /// The last entry of the old log that the new cluster gets.
    var lastOfOld: LogIndex { LogIndex(last.index.rawValue - added) }

    /// The entry that ends a restoration: it gives the new cluster's only member a vote.
    ///
    /// - Parameter intent: `nil` unless the fleet has format level 2.
    func ending(with member: Member, intent: Intent? = nil) -> ByteBuffer {
        var body = ByteBuffer()
        var configuration = ClusterConfiguration(members: [member])
        configuration.formatLevel = intent == nil ? .original : .healing
        configuration.intent = intent
        configuration.encodeWhole(into: &body)
        var entry = ByteBuffer()
        entry.writeEntry(.configuration, body, at: last.index.next, last.term, time: last.time)
        return entry
    }
}
