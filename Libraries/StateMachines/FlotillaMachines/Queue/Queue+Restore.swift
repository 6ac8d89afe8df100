import FlotillaMachine
import FlotillaWire
import NIOCore

/// Reads the snapshots that `Queue+Snapshot.swift` describes.
extension Queue {
    /// What a restore needs to check the order and the completeness of the chunks.
    struct RestoreProgress: Sendable {
        fileprivate var lastMessage: UInt64 = 0
        /// The numbers of messages and keys that the header announces, from version 4 on.
        fileprivate var expected: (messages: Int, keys: Int)?
    }

    public mutating func restore(_ piece: ByteBuffer) throws(WireError) {
        var reader = WireReader(piece)
        let tag: UInt8 = try reader.integer()
        if let format = SnapshotFormat(rawValue: tag) {
            try restoreHeader(format, from: &reader)
        } else if tag == snapshotFormat.messagesTag {
            for _ in 0..<(try reader.integer(as: UInt32.self)) { try restoreMessage(from: &reader) }
        } else if tag == SnapshotFormat.keysTag, snapshotFormat == .version4 {
            try restoreKeys(from: &reader)
        } else {
            throw WireError(.malformed, "unknown chunk \(tag) of a queue of version \(version)")
        }
        guard reader.remaining == 0 else { throw WireError(.malformed, "bytes follow a chunk of a queue") }
    }

    /// Checks that no chunk is missing.
    public mutating func finishRestore() throws(WireError) {
        if let expected = restoreProgress.expected, expected != (messages.count, keys.count) {
            throw WireError(
                .truncated,
                "a queue has \(messages.count) of \(expected.messages) messages, and \(keys.count) of \(expected.keys) keys"
            )
        }
        restoreProgress = RestoreProgress()
    }

    private mutating func restoreHeader(_ format: SnapshotFormat, from reader: inout WireReader) throws(WireError) {
        guard lastID == 0, consumers.count == 0, messages.count == 0 else {
            throw WireError(.malformed, "the header of a queue is not its first chunk")
        }
        version = format == .version4 ? 4 : format == .version1 ? 1 : 0
        lastID = try reader.integer()
        guard lastID <= Limits.position else {
            throw WireError(.limit, "message \(lastID) of a queue, the limit is \(Limits.position)")
        }
        let turn = Int(try reader.integer(as: UInt32.self))
        for _ in 0..<(try reader.integer(as: UInt32.self)) { try restoreConsumer(from: &reader) }
        guard turn == 0 || turn < consumers.count else {
            throw WireError(.malformed, "it is the turn of consumer \(turn), but a queue has \(consumers.count)")
        }
        consumers.turnPosition = turn
        if format != .version4 { try restoreKeys(from: &reader) }
        guard format != .version0 else { return }
        changes = try LimitChanges(from: &reader)
        settings.apply(changes)
        guard format == .version4 else { return }
        options = try Options(from: &reader)
        (upgradedAt, lastDeliveryAt) = (try reader.leaderTime(), try reader.leaderTime())
        restoreProgress.expected = (try reader.longCount(), try reader.longCount())
    }

    private mutating func restoreConsumer(from reader: inout WireReader) throws(WireError) {
        let session = try SessionID(from: &reader)
        let prefetch: UInt32 = try reader.integer()
        let working: UInt32 = version > 0 ? try reader.integer() : 0
        guard prefetch > 0 || version >= 4, prefetch <= Settings.prefetchMax, working <= Settings.prefetchMax + 1 else {
            throw WireError(.limit, "a consumer of a queue holds no messages, or more than \(Settings.prefetchMax)")
        }
        consumers.subscribe(session, prefetch: prefetch, working: working > 0 ? working - 1 : nil)
    }

    private mutating func restoreKeys(from reader: inout WireReader) throws(WireError) {
        let count = Int(try reader.integer(as: UInt32.self))
        try Self.requireAtMost(version >= 4 ? Settings.keysMax : Settings.keysKept, keys.count + count, "keys")
        for _ in 0..<count {
            let name = Name(try reader.block(limit: Settings.keyBytes))
            let id: UInt64 = try reader.integer()
            keys.forget(id)
            keys.remember(Keys.Record(key: id, name: name, time: version >= 4 ? try reader.leaderTime() : .zero))
        }
    }

    private mutating func restoreMessage(from reader: inout WireReader) throws(WireError) {
        let id: UInt64 = try reader.integer()
        let (deliveries, forgiven): (UInt32, UInt32) = (try reader.integer(), try reader.integer())
        guard id > restoreProgress.lastMessage, id <= lastID else {
            throw WireError(
                .malformed, "message \(id) follows \(restoreProgress.lastMessage), and the last ID is \(lastID)")
        }
        guard forgiven <= deliveries, deliveries <= Entry.deliveriesMax else {
            throw WireError(.malformed, "message \(id) was delivered \(deliveries) times, and is forgiven \(forgiven)")
        }
        var entry = version >= 4 ? try reader.entry() : try reader.entry(before4: version)
        (entry.deliveries, entry.forgiven, restoreProgress.lastMessage) = (deliveries, forgiven, id)
        if let holder = entry.holder {
            guard let consumer = consumers[holder] else {
                throw WireError(.malformed, "message \(id) is held by \(holder), which is no consumer")
            }
            consumers.charge(consumer, count: 1, bytes: entry.body.size)
        }
        messages.restore(id, entry)
    }
}

extension WireReader {
    fileprivate mutating func leaderTime() throws(WireError) -> LeaderTime {
        LeaderTime(nanosecondsSince1970: try integer())
    }

    /// Reads the part of a message that follows its delivery counts.
    fileprivate mutating func entry() throws(WireError) -> Queue.Entry {
        let state = try Queue.Entry.State(storedTag: try integer(), value: try integer())
        let (assignedAt, enqueuedAt, firstDeliveredAt) = (try index(), try leaderTime(), try leaderTime())
        let group = try block(limit: Queue.Settings.keyBytes)
        guard state != .blocked || group.readableBytes > 0 else {
            throw WireError(.malformed, "a message without a group is blocked")
        }
        let index = try index()
        let body: Queue.Body =
            index == .zero
            ? .inline(try bytes(limit: Limits.commandBytesMax))
            : .logged(
                Queue.Location(index: index, size: try integer(), commandSize: try integer(), position: try integer()))
        return Queue.Entry(
            body: body, group: group.readableBytes == 0 ? nil : Queue.Name(group), enqueuedAt: enqueuedAt,
            firstDeliveredAt: firstDeliveredAt, assignedAt: assignedAt, state: state)
    }

    /// Reads the part of a message that follows its delivery counts, in the format of an earlier version.
    fileprivate mutating func entry(before4 version: MachineVersion) throws(WireError) -> Queue.Entry {
        let isDead = try bool()
        let holder: UInt64 = try integer()
        guard !isDead || holder == 0 else { throw WireError(.malformed, "a consumer holds a dead letter") }
        let body = Array(buffer: try block(limit: Limits.commandBytesMax))
        let (assignedAt, due) = version > 0 ? (try index(), try leaderTime()) : (.zero, .zero)
        let state: Queue.Entry.State =
            isDead
            ? .dead
            : holder > 0 ? .held(by: SessionID(holder)) : due > .zero ? .delayed(until: due) : .ready(since: .zero)
        return Queue.Entry(body: .inline(body), assignedAt: assignedAt, state: state)
    }
}
