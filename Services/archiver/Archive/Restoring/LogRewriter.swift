import FlotillaWire
import NIOCore

/// Adapts the entries of an archived log to a new cluster. Membership changes are replaced by no-op entries, because
/// the new cluster has different members. The entry that deleted the original cluster is dropped, together with all
/// later entries.
struct LogRewriter {
    private let target: RestoreTarget
    /// The state machine version in effect at `last`.
    private(set) var version: MachineVersion
    /// The last entry that this rewriter has returned. Initially the last entry that the snapshot includes.
    private(set) var last: (index: LogIndex, term: Term, time: UInt64)
    /// Whether the rewriter has reached the restore target or the entry that deleted the original cluster.
    private(set) var isAtEnd = false
    /// The original cluster's configuration from the last membership change that was rewritten; `nil` if there was
    /// none.
    private(set) var configuration: ClusterConfiguration?
    /// The number of no-op entries that were appended after the archived entries.
    private var added: UInt64 = 0

    /// Creates a rewriter for the log that follows a snapshot.
    ///
    /// - Parameters:
    ///   - last: the last entry that the snapshot includes.
    ///   - version: the state machine version in effect at that entry.
    init(after last: (index: LogIndex, term: Term, time: UInt64), version: MachineVersion, to target: RestoreTarget) {
        self.last = last
        self.version = version
        self.target = target
    }

    /// Returns the entries after `last` and up to the target, rewritten for the new cluster.
    ///
    /// - Throws: `ArchiveError` with `corrupted`.
    mutating func rewrite(_ entries: ByteBuffer) throws(ArchiveError) -> ByteBuffer {
        var rest = entries
        var written = ByteBuffer()
        while !isAtEnd, let (header, bytes) = try EntryReading.next(&rest, "the archived log") {
            // The log and the snapshot must agree on the term of the snapshot's last entry. They differ if the cluster
            // lost committed entries and wrote new entries at the same indexes.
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
                throw ArchiveError(.corrupted, "the archived log has entry \(header.index) after entry \(last.index)")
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
                // Ignore a configuration that cannot be decoded, as may happen if a later release wrote it. The
                // restored state does not depend on the configuration.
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

    /// Returns a new no-op entry that follows `last`.
    ///
    /// - Parameter floor: the value to which the state machine must advance its counters, such as revisions, fencing
    ///   tokens and job IDs.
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

    /// The index of the last entry of the original log that is restored.
    var lastOfOld: LogIndex { LogIndex(last.index.rawValue - added) }
}
