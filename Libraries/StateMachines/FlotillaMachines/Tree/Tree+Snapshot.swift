import FlotillaMachine
import FlotillaWire
import NIOCore

/// Snapshot encoding and restoring. Each chunk begins with the number of its section.
///
/// Records are ordered so that adding them one by one rebuilds all indexes. Current records that predate the retained
/// history come first. The history follows, with each older replaced record directly before its replacement.
extension Tree {
    enum Section: UInt8 {
        case head = 1
        case leases, triggers, oldRecords, events, end
    }

    enum Restoration {
        case notBegun
        /// A restore is in progress. Stores the section of the previous chunk, the start of the history, and the
        /// position of the last restored event.
        case reading(Section, historyStart: Position, last: Position?)
    }

    /// The section of the next chunk, and the element at which that chunk starts.
    private struct Cursor {
        var section: Section? = .head
        var lease: Int64?
        var key: Key?
        var position: Position?
    }

    private var historyStart: Position { records.events.first?.key ?? Position(revision: revision + 1) }

    /// The totals in the final chunk, which a restore checks to detect missing chunks.
    private var totals: [Int64] { [records.keys.count, records.events.count, byteCount].map { Int64($0) } }

    public func snapshot() -> StateSnapshot? {
        StateSnapshot(from: Cursor()) { [self] cursor in
            guard let section = cursor.section else { return nil }
            var piece = ByteBuffer(integer: section.rawValue)
            write(section, from: &cursor, into: &piece)
            if cursor.lease == nil, cursor.key == nil, cursor.position == nil {
                cursor.section = Section(rawValue: section.rawValue + 1)
            }
            return piece
        }
    }

    private func write(_ section: Section, from cursor: inout Cursor, into piece: inout ByteBuffer) {
        let start = historyStart
        switch section {
        case .head: writeHead(into: &piece)
        case .leases:
            leases.entries.fill(&piece, from: &cursor.lease) { lease, piece in
                piece.writeMultipleIntegers(lease.key, lease.seconds, lease.deadline, endianness: .little)
            }
        case .triggers:
            triggers.fill(&piece, from: &cursor.key) { trigger, piece in
                piece.write(treeKey: trigger.key)
                piece.write(treeKey: trigger.pattern)
                trigger.lease.encode(into: &piece)
                trigger.position.encode(into: &piece)
            }
        case .oldRecords:
            records.keys.fill(&piece, from: &cursor.key) { newest, piece in
                if newest.summary.revision <= start.revision, newest.record.position < start {
                    newest.record.encode(into: &piece)
                }
            }
        case .events:
            records.events.fill(&piece, from: &cursor.position) { event, piece in
                if let old = event.replaced, old.position < start { old.encode(into: &piece) }
                event.record.encode(into: &piece)
            }
        case .end: for total in totals { piece.writeLittle(total) }
        }
    }

    private func writeHead(into piece: inout ByteBuffer) {
        historyStart.encode(into: &piece)
        records.swept.encode(into: &piece)
        piece.writeMultipleIntegers(
            revision, history.compacted + 1, history.kept + 1, history.settled + 1, tidyRound, leases.clock,
            leases.termStart,
            leases.term.rawValue, endianness: .little)
        piece.writeBool(leases.isTimerSet)
        piece.write(optional: history.release)
        piece.write(all: history.marks)
        piece.write(all: announcements)
        guard version > 0 else { return }
        piece.writeLittle(history.aged)
        settings.encode(into: &piece)
    }

    private mutating func readHead(from reader: inout WireReader) throws(WireError) {
        restoration = .reading(.head, historyStart: try Position(from: &reader), last: nil)
        records = TreeRecords(swept: try Position(from: &reader))
        revision = try reader.counter()
        history.compacted = try reader.counter() - 1
        history.kept = try reader.counter() - 1
        history.settled = try reader.counter() - 1
        tidyRound = try reader.counter()
        leases.clock = try reader.counter()
        leases.termStart = try reader.counter()
        leases.term = try reader.term()
        leases.isTimerSet = try reader.bool()
        history.release = try reader.optional()
        history.marks = try reader.all()
        announcements = try reader.all()
        guard reader.remaining > 0 else { return }
        version = 1
        history.aged = try reader.counter()
        settings = try Settings(from: &reader)
    }

    public mutating func restore(_ piece: ByteBuffer) throws(WireError) {
        var reader = WireReader(piece)
        let section: Section = try reader.option()
        if case .notBegun = restoration, section == .head { return try readHead(from: &reader) }
        guard case .reading(let before, let start, var last) = restoration, section != .head, before != .end,
            section == before || section.rawValue == before.rawValue + 1
        else { throw WireError(.malformed, "the pieces of a tree's snapshot are out of order") }
        for total in section == .end ? totals : [] where try reader.integer(as: Int64.self) != total {
            throw WireError(.malformed, "a tree's snapshot lacks records")
        }
        while reader.remaining > 0 {
            switch section {
            case .leases:
                leases.put(
                    Leases.Entry(
                        key: try reader.integer(), seconds: try reader.counter(), deadline: try reader.counter()))
            case .triggers:
                triggers.put(
                    Trigger(
                        key: try reader.treeKey(), pattern: try reader.treeKey(), lease: try Lease(from: &reader),
                        position: try Position(from: &reader)))
            case .oldRecords, .events: try restore(try TreeRecord(from: &reader), historyStart: start, last: &last)
            case .head, .end: throw WireError(.malformed, "bytes follow the end of a tree's snapshot")
            }
        }
        restoration = .reading(section, historyStart: start, last: last)
    }

    private mutating func restore(_ record: TreeRecord, historyStart: Position, last: inout Position?) throws(WireError)
    {
        let hasEvent = record.position >= historyStart
        guard record.header.revision > 0, record.header.revision <= revision,
            !hasEvent || last.map({ $0 < record.position }) ?? true
        else { throw WireError(.malformed, "the records of a tree's snapshot are out of order") }
        if hasEvent { last = record.position }
        records.add(record.key, hasEvent: hasEvent) { _ in record }
    }

    public mutating func finishRestore() throws(WireError) {
        guard case .reading(.end, _, _) = restoration else {
            throw WireError(.truncated, "a tree's snapshot lacks its end")
        }
    }
}

extension SharedTree {
    /// Appends elements to the snapshot chunk `piece`, starting at the key `next`, until the chunk is full. Pass `nil`
    /// in `next` to start at the first element. On return, `next` is the key of the first unwritten element, or `nil`
    /// if all elements have been written.
    fileprivate func fill(
        _ piece: inout ByteBuffer, from next: inout Key?, _ write: (Element, inout ByteBuffer) -> Void
    ) {
        visit(from: next.take()) { element in
            if piece.readableBytes < StateSnapshot.pieceBytes { write(element, &piece) } else { next = element.key }
            return next == nil
        }
    }
}

extension Tree.History.Mark: WireCodable {
    func encode(into buffer: inout ByteBuffer) {
        buffer.writeMultipleIntegers(revision, time.nanosecondsSince1970, endianness: .little)
    }

    init(from reader: inout WireReader) throws(WireError) {
        self.init(revision: try reader.counter(), time: LeaderTime(nanosecondsSince1970: try reader.integer()))
    }
}
