import FlotillaWire
import NIOCore

/// The bounds of a run of consecutive log entries: the index, term and time of the first and the last.
struct EntryRange: Equatable, Sendable {
    var first: LogIndex
    var firstTerm: Term
    var firstTime: UInt64
    var last: LogIndex
    var lastTerm: Term
    var lastTime: UInt64

    /// Verifies concatenated encoded log entries: the checksums match, the indexes are consecutive, and neither terms
    /// nor timestamps decrease.
    ///
    /// - Returns: the bounds of the entries; `nil` if `entries` is empty.
    /// - Throws: `ArchiveError` with `corrupted`.
    static func verify(_ entries: ByteBuffer, _ place: @autoclosure () -> String) throws(ArchiveError) -> EntryRange? {
        var stretch: EntryRange?
        var rest = entries
        while let (header, _) = try EntryReading.next(&rest, place()) {
            guard header.index.rawValue <= Limits.position, header.term.rawValue <= Limits.position,
                header.time <= Int64.max
            else { throw ArchiveError(.corrupted, "\(place()): entry \(header.index) has an invalid header") }
            guard var now = stretch else {
                stretch = EntryRange(
                    first: header.index, firstTerm: header.term, firstTime: header.time, last: header.index,
                    lastTerm: header.term, lastTime: header.time)
                continue
            }
            guard header.index == now.last.next, header.term >= now.lastTerm, header.time >= now.lastTime else {
                throw ArchiveError(
                    .corrupted,
                    "\(place()): entry \(header.index) of term \(header.term) after entry \(now.last) of term \(now.lastTerm)"
                )
            }
            (now.last, now.lastTerm, now.lastTime) = (header.index, header.term, header.time)
            stretch = now
        }
        return stretch
    }
}

/// Reads encoded entries one at a time.
enum EntryReading {
    /// Removes the next encoded entry from `rest` and verifies it.
    ///
    /// - Returns: its header and all of its bytes; `nil` if nothing is left.
    /// - Throws: `ArchiveError` with `corrupted`.
    static func next(
        _ rest: inout ByteBuffer, _ place: @autoclosure () -> String
    ) throws(ArchiveError) -> (header: EntryHeader, bytes: ByteBuffer)? {
        guard rest.readableBytes > 0 else { return nil }
        let header: EntryHeader
        do {
            header = try rest.withUnsafeReadableBytes { bytes throws(EntryHeader.Damage) in
                try EntryHeader.verify(bytes)
            }
        } catch { throw ArchiveError(.corrupted, "\(place()): an entry is corrupted: \(error)") }
        guard let bytes = rest.readSlice(length: header.entryLength) else {
            throw ArchiveError(.corrupted, "\(place()): entry \(header.index) is truncated")
        }
        return (header, bytes)
    }
}
