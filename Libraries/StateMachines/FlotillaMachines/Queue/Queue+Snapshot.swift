import FlotillaMachine
import FlotillaWire
import NIOCore

/// A snapshot consists of a header chunk, followed by chunks with the messages in ascending order of ID. Sizes are in
/// bytes.
///
/// The header chunk contains the tag 1, the last message ID (8), the round-robin position (4), a list of consumers, and
/// a list of deduplication keys, oldest first. A consumer is its session (8) and its prefetch limit (4). A key is its
/// length-prefixed bytes and the ID of its message (8).
///
/// A message chunk contains the tag 2 and a list of messages. A message is its ID (8), its delivery count (4), the
/// number of deliveries that are exempt from the limit (4), a dead-letter flag (1), the session that holds it (8, or 0
/// for none), and its length-prefixed body.
///
/// In state machine versions 1 to 3, the tags are 3 and 4, and three parts are added. Each consumer is followed by the
/// number of messages that it processes concurrently, plus 1 (4, or 0 if undeclared). The header chunk ends with the
/// changed limits (`LimitChanges`). Each message body is followed by the log index of its delivery (8) and its due time
/// (8, or 0 for none).
///
/// From version 4 on, the tags are 5 and 6. The header has no keys, and continues with the `Options`, the times of the
/// upgrade and of the last delivery, and the numbers of messages and of keys (8 each). After its exempt deliveries, a
/// message has its state (1: ready, blocked, delayed, taken, held or dead, counted from 0), that state's time or
/// session (8), the log index of its delivery and the times of its enqueue and first delivery (8 each), its
/// length-prefixed group, and the log index of its body (8). If that index is 0, the length-prefixed body follows.
/// Otherwise the sizes of the message and its command (4 each) and its position in the command (1) follow. The last
/// chunks have the tag 7 and a list of keys, each followed by its time (8).
extension Queue {
    /// The layout of a snapshot. The raw value is the tag of the header chunk.
    enum SnapshotFormat: UInt8 {
        case version0 = 1
        case version1 = 3
        case version4 = 5

        static let keysTag: UInt8 = 7
        var messagesTag: UInt8 { rawValue + 1 }
    }

    /// The next chunk of a snapshot that is being encoded.
    private enum Cursor: Sendable {
        case header
        case messages(from: UInt64)
        case keys(from: UInt64)
    }

    var snapshotFormat: SnapshotFormat { version >= 4 ? .version4 : version > 0 ? .version1 : .version0 }

    public static var hasComparableSnapshots: Bool { true }

    public func snapshot() -> StateSnapshot? {
        StateSnapshot(from: Cursor.header) { [self] cursor in
            piece(at: &cursor)
        } liveIndexes: { [messages] in
            var indexes: [LogIndex] = []
            indexes.reserveCapacity(messages.loggedCount)
            messages.visit(from: 0) { _, entry in
                if let location = entry.body.location { indexes.append(location.index) }
                return indexes.count < messages.loggedCount
            }
            return LiveIndexes(indexes)
        }
    }

    private func piece(at cursor: inout Cursor) -> ByteBuffer? {
        switch cursor {
        case .header:
            cursor = .messages(from: 0)
            return header()
        case .messages(let start):
            var piece = ListPiece(tag: snapshotFormat.messagesTag)
            cursor = .keys(from: 0)
            messages.visit(from: start) { id, entry in
                let inlineBytes = entry.body.location == nil ? entry.body.size : 0
                let fits = piece.add(ofSize: inlineBytes) { write(id, entry, to: &$0) }
                if !fits { cursor = .messages(from: id) }
                return fits
            }
            return piece.finish() ?? self.piece(at: &cursor)
        case .keys(let start):
            guard snapshotFormat == .version4 else { return nil }
            var piece = ListPiece(tag: SnapshotFormat.keysTag)
            cursor = .keys(from: .max)
            keys.visit(from: start) { record in
                let fits = piece.add(ofSize: record.name.bytes.count) { write(record, to: &$0) }
                if !fits { cursor = .keys(from: record.key) }
                return fits
            }
            return piece.finish()
        }
    }

    private func header() -> ByteBuffer {
        let format = snapshotFormat
        var piece = ByteBuffer()
        piece.writeMultipleIntegers(format.rawValue, lastID, UInt32(consumers.turnPosition), endianness: .little)
        piece.writeList(consumers.all) { piece, consumer in
            consumer.session.encode(into: &piece)
            piece.writeLittle(consumer.prefetch)
            if format != .version0 { piece.writeLittle(consumer.working.map { $0 + 1 } ?? 0) }
        }
        if format != .version4 {
            piece.writeLittle(UInt32(keys.count))
            keys.visit(from: 0) { record in
                write(record, to: &piece)
                return true
            }
        }
        if format != .version0 { changes.encode(into: &piece) }
        guard format == .version4 else { return piece }
        options.encode(into: &piece)
        piece.writeMultipleIntegers(
            upgradedAt.nanosecondsSince1970, lastDeliveryAt.nanosecondsSince1970, UInt64(messages.count),
            UInt64(keys.count), endianness: .little)
        return piece
    }

    private func write(_ record: Keys.Record, to piece: inout ByteBuffer) {
        piece.writeCounted(record.name.bytes)
        piece.writeLittle(record.key)
        if snapshotFormat == .version4 { piece.writeLittle(record.time.nanosecondsSince1970) }
    }

    private func write(_ id: UInt64, _ entry: Entry, to piece: inout ByteBuffer) {
        piece.writeMultipleIntegers(id, entry.deliveries, entry.forgiven, endianness: .little)
        if snapshotFormat != .version4, case .inline(let body) = entry.body {
            piece.writeBool(entry.state == .dead)
            piece.writeLittle(entry.holder?.rawValue ?? 0)
            piece.writeCounted(body)
            guard snapshotFormat == .version1 else { return }
            piece.writeLittle(entry.assignedAt.rawValue)
            return piece.writeLittle(entry.due?.nanosecondsSince1970 ?? 0)
        }
        let (tag, value) = entry.state.stored
        piece.writeMultipleIntegers(
            tag, value, entry.assignedAt.rawValue, entry.enqueuedAt.nanosecondsSince1970,
            entry.firstDeliveredAt.nanosecondsSince1970, endianness: .little)
        piece.writeCounted(entry.group?.bytes ?? [])
        switch entry.body {
        case .inline(let body):
            piece.writeLittle(UInt64(0))
            piece.writeCounted(body)
        case .logged(let place):
            piece.writeMultipleIntegers(
                place.index.rawValue, place.size, place.commandSize, place.position, endianness: .little)
        }
    }
}

extension Queue.Entry.State {
    /// The state's tag and value in a snapshot.
    fileprivate var stored: (tag: UInt8, value: UInt64) {
        switch self {
        case .ready(let time): (0, time.nanosecondsSince1970)
        case .blocked: (1, 0)
        case .delayed(let time): (2, time.nanosecondsSince1970)
        case .taken(let time): (3, time.nanosecondsSince1970)
        case .held(let session): (4, session.rawValue)
        case .dead: (5, 0)
        }
    }

    init(storedTag tag: UInt8, value: UInt64) throws(WireError) {
        let time = LeaderTime(nanosecondsSince1970: value)
        switch tag {
        case 0: self = .ready(since: time)
        case 1: self = .blocked
        case 2: self = .delayed(until: time)
        case 3: self = .taken(until: time)
        case 4: self = .held(by: SessionID(value))
        case 5: self = .dead
        default: throw WireError(.malformed, "unknown state \(tag) of a message")
        }
    }
}

/// A snapshot chunk that consists of a tag and a list.
private struct ListPiece {
    private var bytes = ByteBuffer()
    private var count: UInt32 = 0

    init(tag: UInt8) { bytes.writeMultipleIntegers(tag, count) }

    /// Appends an element, unless its variable part of `size` bytes does not fit. The first element always fits.
    mutating func add(ofSize size: Int, _ write: (inout ByteBuffer) -> Void) -> Bool {
        guard count == 0 || bytes.writerIndex + size <= StateSnapshot.pieceBytes else { return false }
        write(&bytes)
        count += 1
        return true
    }

    /// Returns the chunk, or `nil` if the list is empty.
    mutating func finish() -> ByteBuffer? {
        bytes.setInteger(count, at: 1, endianness: .little)
        return count > 0 ? bytes : nil
    }
}

extension ByteBuffer {
    fileprivate mutating func writeCounted(_ bytes: [UInt8]) {
        writeLittle(UInt32(bytes.count))
        writeBytes(bytes)
    }
}
