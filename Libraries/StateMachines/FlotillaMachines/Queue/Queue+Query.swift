import FlotillaMachine
import FlotillaWire
import NIOCore

extension Queue {
    /// A query that reads a queue.
    public enum Query: WireCodable, Equatable {
        /// Returns the message counts and the limits.
        case status
        /// Returns ready messages with IDs above `after`. A page has at most `limit` messages, 1,000 messages and 1
        /// MiB, except that a larger message is returned alone.
        case ready(after: UInt64, limit: UInt32)
        /// Returns dead letters with IDs above `after`, with the same page limits as `ready`.
        case dead(after: UInt64, limit: UInt32)
        /// Returns delayed messages with IDs above `after`, with the same page limits as `ready`.
        case delayed(after: UInt64, limit: UInt32)
        /// Returns held and taken messages with IDs above `after`, with the same page limits as `ready`.
        case held(after: UInt64, limit: UInt32)
        /// Returns the first page of the messages with up to 256 given IDs, in the given order. Omits messages that do
        /// not exist.
        case messages([UInt64])
        /// Returns the options.
        case options
        /// Returns how many messages can be taken. A query that waits for a log entry is delayed by up to one second
        /// while there is no such message, and no dead letter if `orDead` is set.
        case availability(orDead: Bool)
    }

    /// The message counts, size and limits of a queue.
    public struct Status: Equatable, Sendable {
        /// The number of messages that wait for a worker, or for earlier messages of their group.
        public var ready: Int
        /// The number of messages that have been delivered to a consumer or taken, and not yet acknowledged.
        public var held: Int
        /// The number of dead letters.
        public var dead: Int
        /// The number of subscribed consumers.
        public var consumers: Int
        /// The total size of all message bodies and attributes in bytes.
        public var bytes: Int
        /// The number of messages that were enqueued or returned with a delay that has not elapsed yet.
        public var delayed = 0
        /// The limits, which every answer of a queue contains.
        public var limits: Settings?
    }

    /// The result of a query.
    public enum Answer: WireCodable, Equatable {
        /// The answer to `status`.
        case status(Status)
        /// A page of messages. An empty page marks the end.
        case messages([Delivery])
        /// The answer to `options`.
        case options(Options)
        /// The number of messages that can be taken now, counting one for each group, and the number of dead letters.
        case availability(ready: Int, dead: Int)
    }
}

extension Queue {
    /// Answers a query from the current state, or asks the node to read the log entries that contain the bodies.
    public func lookUp(_ query: Query, at context: QueryContext) -> QueryOutcome<Answer> {
        switch query {
        case .status: .answer(.status(status))
        case .ready(let after, let limit): page(of: [messages.ready, messages.blocked], after, limit)
        case .dead(let after, let limit): page(of: [messages.dead], after, limit)
        case .delayed(let after, let limit): page(of: [messages.delayed], after, limit)
        case .held(let after, let limit): page(of: [messages.held], after, limit)
        case .messages(let ids): page(of: ids)
        case .options: .answer(.options(options))
        case .availability: .answer(.availability(ready: messages.ready.count, dead: messages.dead.count))
        }
    }

    /// Answers a query whose result needs no log entries.
    ///
    /// - Precondition: No message of the result has its body in the Raft log. Use `lookUp(_:at:)` for any query that
    ///   may return messages.
    public func answer(_ query: Query, at context: QueryContext) -> Answer {
        guard case .answer(let answer) = lookUp(query, at: context) else {
            preconditionFailure("the bodies of a queue's messages are in the log")
        }
        return answer
    }

    var status: Status {
        Status(
            ready: messages.ready.count + messages.blocked.count, held: messages.held.count, dead: messages.dead.count,
            consumers: consumers.count, bytes: messages.bytes, delayed: messages.delayed.count, limits: settings)
    }

    private func page(of lists: [IDSet], _ after: UInt64, _ limit: UInt32) -> QueryOutcome<Answer> {
        let limit = after < .max ? Int(min(limit, Settings.pageMax)) : 0
        return page(of: lists.flatMap { $0.members(from: after &+ 1, limit: limit) }.sorted().prefix(limit))
    }

    private func page(of ids: some Sequence<UInt64>) -> QueryOutcome<Answer> {
        var batch = Batch()
        for id in ids {
            if let entry = messages[id], !batch.add(id, entry) { break }
        }
        guard !batch.indexes.isEmpty else { return .answer(.messages(batch.deliveries())) }
        return .read(batch.indexes) { [batch] commands in
            let list = batch.deliveries(from: commands)
            return list.count == batch.count ? .messages(list) : nil
        }
    }
}

extension Queue: MachineWithWatches {
    package static func queryToRepeat(for query: ByteBuffer, in host: HostedMachine) -> ByteBuffer? {
        var reader = WireReader(query)
        // A decoding error can be ignored here, because answering the query reports the error.
        guard case .availability(let orDead)? = try? Query(from: &reader),
            let messages = (host as? MachineHost<Queue>)?.state.messages
        else { return nil }
        return messages.ready.isEmpty && (!orDead || messages.dead.isEmpty) ? query : nil
    }
}

extension Queue.Query {
    /// Writes a tag byte, followed by the arguments. The tags are 1 to 8, in declaration order.
    public func encode(into buffer: inout ByteBuffer) {
        func write(_ tag: UInt8, _ after: UInt64, _ limit: UInt32) {
            buffer.writeMultipleIntegers(tag, after, limit, endianness: .little)
        }
        switch self {
        case .status: buffer.writeLittle(UInt8(1))
        case .ready(let after, let limit): write(2, after, limit)
        case .dead(let after, let limit): write(3, after, limit)
        case .delayed(let after, let limit): write(4, after, limit)
        case .held(let after, let limit): write(5, after, limit)
        case .messages(let ids):
            buffer.writeLittle(UInt8(6))
            buffer.writeList(ids) { $0.writeLittle($1) }
        case .options: buffer.writeLittle(UInt8(7))
        case .availability(let orDead):
            buffer.writeLittle(UInt8(8))
            buffer.writeBool(orDead)
        }
    }

    public init(from reader: inout WireReader) throws(WireError) {
        switch try reader.integer(as: UInt8.self) {
        case 1: self = .status
        case 2: self = .ready(after: try reader.integer(), limit: try reader.integer())
        case 3: self = .dead(after: try reader.integer(), limit: try reader.integer())
        case 4: self = .delayed(after: try reader.integer(), limit: try reader.integer())
        case 5: self = .held(after: try reader.integer(), limit: try reader.integer())
        case 6:
            let ids = try reader.list(limit: Queue.Settings.batchMax) { (reader) throws(WireError) -> UInt64 in
                try reader.integer()
            }
            // Repeated IDs could make the result far larger than the log entries that limit a page.
            guard Set(ids).count == ids.count else { throw WireError(.malformed, "a message ID occurs twice") }
            self = .messages(ids)
        case 7: self = .options
        case 8: self = .availability(orDead: try reader.bool())
        case let tag: throw WireError(.malformed, "unknown query \(tag) of a queue")
        }
    }
}

extension Queue.Answer {
    /// Writes a tag byte, followed by the values. A status consists of five 8-byte counts, followed by
    /// the number of delayed messages and the limits.
    public func encode(into buffer: inout ByteBuffer) {
        switch self {
        case .status(let status):
            buffer.writeLittle(UInt8(1))
            for number in [status.ready, status.held, status.dead, status.consumers, status.bytes] {
                buffer.writeLittle(UInt64(number))
            }
            buffer.writeLittle(UInt64(status.delayed))
            (status.limits ?? Queue.Settings()).encode(into: &buffer)
        case .messages(let messages):
            buffer.writeLittle(UInt8(2))
            Queue.Deliveries(list: messages).encode(into: &buffer)
        case .options(let options):
            buffer.writeLittle(UInt8(3))
            options.encode(into: &buffer)
        case .availability(let ready, let dead):
            buffer.writeMultipleIntegers(UInt8(4), UInt64(ready), UInt64(dead), endianness: .little)
        }
    }

    public init(from reader: inout WireReader) throws(WireError) {
        switch try reader.integer(as: UInt8.self) {
        case 1:
            var status = Queue.Status(
                ready: try reader.longCount(), held: try reader.longCount(), dead: try reader.longCount(),
                consumers: try reader.longCount(), bytes: try reader.longCount())
            status.delayed = try reader.longCount()
            status.limits = try Queue.Settings(from: &reader)
            self = .status(status)
        case 2: self = .messages(try Queue.Deliveries(from: &reader).list)
        case 3: self = .options(try Queue.Options(from: &reader))
        case 4: self = .availability(ready: try reader.longCount(), dead: try reader.longCount())
        case let tag: throw WireError(.malformed, "unknown answer \(tag) of a queue")
        }
    }
}
