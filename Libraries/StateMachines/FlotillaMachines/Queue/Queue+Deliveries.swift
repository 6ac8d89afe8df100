import FlotillaMachine
import FlotillaWire
import NIOCore

extension Queue {
    /// A message that is delivered to a consumer, or listed by a query.
    public struct Delivery: WireCodable, Equatable, Sendable {
        /// The message's ID.
        public var id: UInt64
        /// How often the message was delivered, including this time.
        public var count: UInt32
        /// The message body.
        public var body: ByteBuffer
        /// The name of the message's group, if it has one.
        public var group: String?
        /// The named values that were enqueued with the body.
        public var attributes: [String: String] = [:]
        /// When the message was enqueued, or `nil` if that was before version 4.
        public var enqueuedAt: LeaderTime?
        /// When the message was first delivered, or `nil` if it was never delivered or first delivered before version
        /// 4.
        public var firstDeliveredAt: LeaderTime?
        /// When a delayed or taken message becomes ready.
        public var dueAt: LeaderTime?
        /// The session of the consumer that holds the message.
        public var holder: SessionID?

        /// Creates a delivery from a message's ID, delivery count and body.
        public init(id: UInt64, count: UInt32, body: ByteBuffer) {
            self.id = id
            self.count = count
            self.body = body
        }

        /// Ignores the times and the holder.
        public static func == (left: Self, right: Self) -> Bool {
            (left.id, left.count, left.body, left.group, left.attributes)
                == (right.id, right.count, right.body, right.group, right.attributes)
        }

        /// Writes only the ID, the count and the body. ``Deliveries`` adds the other properties.
        public func encode(into buffer: inout ByteBuffer) {
            buffer.writeLittle(id)
            buffer.writeLittle(count)
            buffer.writeBlock(body)
        }

        public init(from reader: inout WireReader) throws(WireError) {
            self.init(
                id: try reader.integer(), count: try reader.integer(),
                body: try reader.block(limit: Limits.commandBytesMax))
        }

        fileprivate func encodeDetails(into buffer: inout ByteBuffer) {
            buffer.writeMultipleIntegers(
                enqueuedAt?.nanosecondsSince1970 ?? 0, firstDeliveredAt?.nanosecondsSince1970 ?? 0,
                dueAt?.nanosecondsSince1970 ?? 0, holder?.rawValue ?? 0, endianness: .little)
            let hasTexts = group != nil || !attributes.isEmpty
            buffer.writeBool(hasTexts)
            guard hasTexts else { return }
            buffer.writeWholeText(group ?? "")
            buffer.writeTexts(attributes)
        }

        fileprivate mutating func readDetails(from reader: inout WireReader) throws(WireError) {
            func number() throws(WireError) -> UInt64? {
                let number: UInt64 = try reader.integer()
                return number == 0 ? nil : number
            }
            enqueuedAt = try number().map { LeaderTime(nanosecondsSince1970: $0) }
            firstDeliveredAt = try number().map { LeaderTime(nanosecondsSince1970: $0) }
            dueAt = try number().map { LeaderTime(nanosecondsSince1970: $0) }
            holder = try number().map { SessionID($0) }
            guard try reader.bool() else { return }
            let name = try reader.wholeText()
            group = name.isEmpty ? nil : name
            attributes = try reader.texts(limit: Limits.frameBytes)
        }
    }

    /// The messages that are sent to a consumer together.
    public struct Deliveries: WireCodable, Equatable, Sendable {
        /// The deliveries, in order.
        public var list: [Delivery]
        /// The log index at which the newest message was assigned to the consumer, or zero if the index is unknown. The
        /// deliveries are stale if the consumer left the queue after this index.
        public var since = LogIndex.zero

        /// Creates a batch of deliveries.
        public init(list: [Delivery]) { self.list = list }

        /// Compares only `list`, and ignores `since`.
        public static func == (left: Self, right: Self) -> Bool { left.list == right.list }

        /// Writes the list, then `since`, and then the other properties of each delivery.
        ///
        /// The last parts are omitted if a message leaves no space for them within the size limit. Such a message has
        /// no group and no attributes.
        public func encode(into buffer: inout ByteBuffer) {
            let limit = buffer.writerIndex + Limits.commandBytesMax
            buffer.reserveCapacity(minimumWritableBytes: list.reduce(12) { $0 + 49 + $1.body.readableBytes })
            buffer.writeList(list) { $1.encode(into: &$0) }
            guard buffer.writerIndex + 8 <= limit else { return }
            buffer.writeLittle(since.rawValue)
            let end = buffer.writerIndex
            for delivery in list { delivery.encodeDetails(into: &buffer) }
            if buffer.writerIndex > limit { buffer.moveWriterIndex(to: end) }
        }

        public init(from reader: inout WireReader) throws(WireError) {
            list = try reader.values(limit: Int(Settings.prefetchMax))
            guard reader.remaining >= 8 else { return }
            since = try reader.index()
            guard reader.remaining > 0 else { return }
            for position in list.indices { try list[position].readDetails(from: &reader) }
        }
    }
}
