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
/// From state machine version 1 on, the tags are 3 and 4, and three parts are added. Each consumer is followed by the
/// number of messages that it processes concurrently, plus 1 (4, or 0 if undeclared). The header chunk ends with the
/// changed limits (`LimitChanges`). Each message body is followed by the log index of its delivery (8) and its due time
/// (8, or 0 for none).
extension Queue {
    /// The estimated snapshot size: the message bodies, plus about 48 bytes for each message, consumer and
    /// deduplication key.
    public var estimatedLiveBytes: Int? { bytes + (entries.count + consumers.count + recentKeys.count) * 48 }
    public static var hasComparableSnapshots: Bool { true }

    public func snapshot() -> StateSnapshot? {
        // The cursor is the lowest message ID for the next chunk, or 0 if the header chunk has not been written yet.
        StateSnapshot(from: UInt64(0)) { [self] next in
            guard next == 0 else { return piece(from: &next) }
            next = 1
            return firstPiece()
        }
    }

    private func firstPiece() -> ByteBuffer {
        var piece = ByteBuffer()
        piece.writeLittle(version > 0 ? UInt8(3) : 1)
        piece.writeLittle(lastID)
        piece.writeLittle(UInt32(turn))
        piece.writeList(consumers) { piece, consumer in
            consumer.session.encode(into: &piece)
            piece.writeLittle(consumer.prefetch)
            if version > 0 { piece.writeLittle(consumer.working.map { $0 + 1 } ?? 0) }
        }
        piece.writeList(Array(recentKeys)) { piece, key in
            piece.writeBlock(key)
            piece.writeLittle(idsByKey[key] ?? 0)
        }
        if version > 0 { changes.encode(into: &piece) }
        return piece
    }

    private func piece(from next: inout UInt64) -> ByteBuffer? {
        var piece = ByteBuffer()
        piece.writeLittle(version > 0 ? UInt8(4) : 2)
        piece.writeLittle(UInt32(0))
        var count: UInt32 = 0
        entries.visit(from: next) { id, entry in
            guard count == 0 || piece.writerIndex + entry.body.count <= StateSnapshot.pieceBytes else { return false }
            next = id + 1
            piece.writeLittle(id)
            piece.writeLittle(entry.deliveries)
            piece.writeLittle(entry.forgiven)
            piece.writeBool(dead.place(of: id) != nil)
            piece.writeLittle(entry.holder?.rawValue ?? 0)
            piece.writeLittle(UInt32(entry.body.count))
            piece.writeBytes(entry.body)
            if version > 0 {
                piece.writeLittle(entry.since.rawValue)
                piece.writeLittle(dueTimes[id]?.nanosecondsSince1970 ?? 0)
            }
            count += 1
            return true
        }
        piece.setInteger(count, at: 1, endianness: .little)
        return count > 0 ? piece : nil
    }

    public mutating func restore(_ piece: ByteBuffer) throws(WireError) {
        var reader = WireReader(piece)
        let tag: UInt8 = try reader.integer()
        switch (tag, version) {
        case (1, _): try restoreFirst(&reader, of: 0)
        case (3, _): try restoreFirst(&reader, of: 1)
        case (2, 0), (4, 1):
            let version = version
            let messages = try reader.list(limit: Limits.frameBytes) { (reader) throws(WireError) in
                try Self.message(from: &reader, of: version)
            }
            for message in messages { try add(message) }
        default: throw WireError(.malformed, "unknown piece \(tag) of a queue of version \(version)")
        }
        guard reader.remaining == 0 else { throw WireError(.malformed, "bytes behind a piece of a queue") }
    }

    /// Sorts the delayed messages by due time, because the snapshot lists them by ID.
    public mutating func finishRestore() throws(WireError) { delayed.sort() }

    private mutating func restoreFirst(_ reader: inout WireReader, of version: MachineVersion) throws(WireError) {
        guard lastID == 0, consumers.isEmpty, entries.isEmpty else {
            throw WireError(.malformed, "the first piece of a queue comes later")
        }
        self.version = version
        lastID = try reader.integer()
        turn = Int(try reader.integer(as: UInt32.self))
        guard lastID <= Limits.position else {
            throw WireError(.limit, "message \(lastID) of a queue, the limit is \(Limits.position)")
        }
        consumers = try reader.list(limit: Limits.frameBytes) { (reader) throws(WireError) -> Consumer in
            var consumer = Consumer(session: try SessionID(from: &reader), prefetch: try reader.integer())
            let working: UInt32 = version > 0 ? try reader.integer() : 0
            if working > 0 { consumer.working = working - 1 }
            return consumer
        }
        guard
            consumers.allSatisfy({
                (1...Settings.prefetchMax).contains($0.prefetch) && $0.working ?? 0 <= Settings.prefetchMax
            })
        else {
            throw WireError(.limit, "a consumer of a queue that holds none, or more than \(Settings.prefetchMax)")
        }
        guard turn == 0 || turn < consumers.count else { throw WireError(.malformed, "nobody's turn in a queue") }
        let known = try reader.list(limit: Settings.keysKept) { (reader) throws(WireError) -> (ByteBuffer, UInt64) in
            (try reader.block(limit: Settings.keyBytes), try reader.integer())
        }
        for (key, number) in known { remember(key, number) }
        guard version > 0 else { return }
        changes = try LimitChanges(from: &reader)
        settings.apply(changes)
    }

    private struct Restored {
        var id: UInt64
        var entry: Entry
        var isDead: Bool
        /// The due time of a delayed message, or zero if the message is not delayed.
        var due = LeaderTime(nanosecondsSince1970: 0)
    }

    private static func message(
        from reader: inout WireReader, of version: MachineVersion
    ) throws(WireError) -> Restored {
        let id: UInt64 = try reader.integer()
        let deliveries: UInt32 = try reader.integer()
        let forgiven: UInt32 = try reader.integer()
        guard forgiven <= deliveries, deliveries <= Entry.deliveriesMax else {
            throw WireError(.malformed, "message \(id) was delivered \(deliveries) times, and is forgiven \(forgiven)")
        }
        let isDead = try reader.bool()
        let holder: UInt64 = try reader.integer()
        let body = try reader.block(limit: Limits.commandBytesMax)
        var restored = Restored(
            id: id,
            entry: Entry(
                body: Array(buffer: body), deliveries: deliveries, forgiven: forgiven,
                holder: holder == 0 ? nil : SessionID(holder)),
            isDead: isDead)
        if version > 0 {
            restored.entry.since = LogIndex(try reader.integer())
            restored.due = LeaderTime(nanosecondsSince1970: try reader.integer())
        }
        return restored
    }

    private mutating func add(_ message: Restored) throws(WireError) {
        // Require ascending IDs, so that appending keeps `ready`, `dead` and `held` sorted.
        guard message.id > lastRestored else {
            throw WireError(.malformed, "message \(message.id) stands behind \(lastRestored)")
        }
        lastRestored = message.id
        guard message.id <= lastID, entries[message.id] == nil, !message.isDead || message.entry.holder == nil else {
            throw WireError(.malformed, "message \(message.id) can't stand in this queue")
        }
        entries[message.id] = message.entry
        bytes += message.entry.body.count
        if message.isDead {
            dead.append(message.id)
        } else if let holder = message.entry.holder {
            guard let position = position(of: holder) else {
                throw WireError(.malformed, "message \(message.id) is held by \(holder), which is no consumer")
            }
            consumers[position].held.append(message.id)
            consumers[position].heldBytes += message.entry.body.count
        } else if message.due.nanosecondsSince1970 > 0 {
            dueTimes[message.id] = message.due
            delayed.append(Delayed(due: message.due, id: message.id))
        } else {
            ready.append(message.id)
        }
    }
}
