import DequeModule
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
    }

    /// The message counts, size and limits of a queue.
    public struct Status: Equatable, Sendable {
        /// The number of messages that are ready for delivery.
        public var ready: Int
        /// The number of messages that have been delivered to a consumer and not yet acknowledged.
        public var held: Int
        /// The number of dead letters.
        public var dead: Int
        /// The number of subscribed consumers.
        public var consumers: Int
        /// The total size of all message bodies in bytes.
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
        /// A page of messages in ascending order of their IDs. An empty page marks the end.
        case messages([Delivery])
    }
}

extension Queue {
    /// Answers a query from the current state.
    public func answer(_ query: Query, at context: QueryContext) -> Answer {
        switch query {
        case .status:
            .status(
                Status(
                    ready: ready.count, held: heldCount, dead: dead.count, consumers: consumers.count, bytes: bytes,
                    delayed: delayed.count, limits: settings))
        case .ready(let after, let limit): .messages(page(ready, after, limit))
        case .dead(let after, let limit): .messages(page(dead, after, limit))
        }
    }

    private var heldCount: Int { entries.count - ready.count - dead.count - delayed.count }

    private func page(_ ids: Deque<UInt64>, _ after: UInt64, _ limit: UInt32) -> [Delivery] {
        guard after < .max else { return [] }
        let found = ids[ids.firstPlace(notBelow: after + 1)...].prefix(Int(min(limit, Settings.pageMax)))
        return Self.batch(of: found) { entries[$0]?.body.count ?? 0 }.compactMap { delivery($0) }
    }

    /// Returns the longest prefix of `messages` that fits into `Settings.messageBytes`. Includes the first message even
    /// if it alone exceeds the limit.
    static func batch<Messages: Collection>(
        of messages: Messages, size: (Messages.Element) -> Int
    ) -> Messages.SubSequence {
        var bytes = 0
        let count = messages.prefix { message in
            bytes += size(message)
            return bytes <= Settings.messageBytes
        }.count
        return messages.prefix(max(count, 1))
    }

    /// The queue's metrics.
    public var overview: [NamedValue] {
        [
            NamedValue("queue_messages_ready", UInt64(ready.count)),
            NamedValue("queue_messages_held", UInt64(heldCount)),
            NamedValue("queue_messages_delayed", UInt64(delayed.count)),
            NamedValue("queue_dead_letters", UInt64(dead.count)),
            NamedValue("queue_consumers", UInt64(consumers.count)),
            NamedValue("queue_refused_messages_total", refused),
            NamedValue("queue_messages_max", UInt64(settings.messagesMax)),
            NamedValue("queue_bytes", UInt64(bytes)),
            NamedValue("queue_bytes_max", UInt64(settings.bytesMax)),
            NamedValue("queue_deliveries_max", UInt64(settings.deliveriesMax)),
        ]
    }
}

extension Queue.Query {
    public func encode(into buffer: inout ByteBuffer) {
        switch self {
        case .status: buffer.writeLittle(UInt8(1))
        case .ready(let after, let limit), .dead(let after, let limit):
            if case .ready = self { buffer.writeLittle(UInt8(2)) } else { buffer.writeLittle(UInt8(3)) }
            buffer.writeLittle(after)
            buffer.writeLittle(limit)
        }
    }

    public init(from reader: inout WireReader) throws(WireError) {
        switch try reader.integer(as: UInt8.self) {
        case 1: self = .status
        case 2: self = .ready(after: try reader.integer(), limit: try reader.integer())
        case 3: self = .dead(after: try reader.integer(), limit: try reader.integer())
        case let tag: throw WireError(.malformed, "unknown query \(tag) of a queue")
        }
    }
}

extension Queue.Answer {
    /// Writes a tag byte, followed by the status or the messages. A status consists of five 8-byte counts, followed by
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
        }
    }

    public init(from reader: inout WireReader) throws(WireError) {
        switch try reader.integer(as: UInt8.self) {
        case 1:
            var status = Queue.Status(
                ready: try reader.count(), held: try reader.count(), dead: try reader.count(),
                consumers: try reader.count(), bytes: try reader.count())
            status.delayed = try reader.count()
            status.limits = try Queue.Settings(from: &reader)
            self = .status(status)
        case 2: self = .messages(try Queue.Deliveries(from: &reader).list)
        case let tag: throw WireError(.malformed, "unknown answer \(tag) of a queue")
        }
    }
}

extension WireReader {
    /// Reads an 8-byte count, and throws if the count does not fit into an `Int`.
    fileprivate mutating func count() throws(WireError) -> Int {
        guard let count = Int(exactly: try integer(as: UInt64.self)) else {
            throw WireError(.limit, "more of something than can be counted")
        }
        return count
    }
}
