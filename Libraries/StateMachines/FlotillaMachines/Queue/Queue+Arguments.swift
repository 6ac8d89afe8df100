import FlotillaMachine
import FlotillaWire
import NIOCore

/// The arguments of a queue's commands.
extension Queue {
    /// A message to be added to a queue.
    public struct Submission: WireCodable, Equatable {
        /// The message body.
        public var body: ByteBuffer
        /// A deduplication key of 1 to 255 bytes.
        public var key: ByteBuffer?
        /// The name of the message's group, of 1 to 255 bytes. The messages of a group are delivered in order, and to
        /// one worker at a time.
        public var group: String?
        /// Up to 64 named values that are delivered with the body. A name has 1 to 512 bytes.
        public var attributes: [String: String]
        /// The minimum time until the delivery.
        public var delayMilliseconds: UInt64

        private static let attributesMax = 64
        private static let attributeNameBytes = 512
        /// The size limit of a single message, which reserves space for the other fields of its delivery.
        private static let sizeMax = Limits.commandBytesMax - 2_048
        /// The size limit of several messages in one command. Reading any of them loads all of them.
        private static let batchSizeMax = 2 << 20

        /// Creates a message.
        public init(
            _ body: ByteBuffer, key: ByteBuffer? = nil, group: String? = nil, attributes: [String: String] = [:],
            delayMilliseconds: UInt64 = 0
        ) {
            (self.body, self.key, self.group, self.attributes) = (body, key, group, attributes)
            self.delayMilliseconds = delayMilliseconds
        }

        /// The size that counts towards the queue's limit.
        package var size: Int {
            attributes.isEmpty
                ? body.readableBytes
                : attributes.reduce(body.readableBytes) { $0 + $1.key.utf8.count + $1.value.utf8.count }
        }

        /// Throws unless the messages are valid for one `add` command.
        package static func check(_ submissions: [Submission]) throws(WireError) {
            try requireAtMost(Settings.batchMax, submissions.count, "messages in one command")
            for submission in submissions {
                try requireAtMost(Settings.keyBytes, submission.key?.readableBytes ?? 0, "bytes in a deduplication key")
                try requireAtMost(Settings.keyBytes, submission.group?.utf8.count ?? 0, "bytes in the name of a group")
                try requireAtMost(attributesMax, submission.attributes.count, "attributes")
                for name in submission.attributes.keys {
                    try requireAtMost(attributeNameBytes, name.utf8.count, "bytes in the name of an attribute")
                }
                guard submission.group != "", submission.attributes[""] == nil else {
                    throw WireError(.malformed, "the name of a group or an attribute is empty")
                }
            }
            let size = submissions.reduce(0) { $0 + $1.size }
            try requireAtMost(submissions.count > 1 ? batchSizeMax : sizeMax, size, "bytes in one command")
        }

        /// Writes the body, the key and the group with their lengths, the attributes, and the delay (8 bytes). An
        /// absent key or group is empty.
        public func encode(into buffer: inout ByteBuffer) {
            buffer.writeBlock(body)
            buffer.writeBlock(key ?? ByteBuffer())
            buffer.writeWholeText(group ?? "")
            buffer.writeTexts(attributes)
            buffer.writeLittle(delayMilliseconds)
        }

        public init(from reader: inout WireReader) throws(WireError) {
            let body = try reader.block(limit: Limits.commandBytesMax)
            let (key, group) = (try reader.block(limit: Settings.keyBytes), try reader.wholeText())
            self.init(
                body, key: key.readableBytes == 0 ? nil : key, group: group.isEmpty ? nil : group,
                attributes: try reader.texts(limit: Self.attributesMax), delayMilliseconds: try reader.integer())
        }
    }

    /// Identifies one delivery of a message.
    public struct Receipt: WireCodable, Hashable {
        /// The message's ID.
        public var id: UInt64
        /// How often the message had been delivered, including this time.
        public var count: UInt32

        /// Creates a receipt from a message's ID and delivery count.
        public init(id: UInt64, count: UInt32) { (self.id, self.count) = (id, count) }

        public func encode(into buffer: inout ByteBuffer) {
            buffer.writeMultipleIntegers(id, count, endianness: .little)
        }

        public init(from reader: inout WireReader) throws(WireError) {
            self.init(id: try reader.integer(), count: try reader.integer())
        }
    }

    /// A new time for which a taken message stays hidden.
    public struct Hiding: WireCodable, Equatable {
        /// The delivery. Nothing changes if its time has ended, unless `isLateAllowed` is set.
        public var receipt: Receipt
        /// The time from now on. Zero returns the message to the queue.
        public var milliseconds: UInt64
        /// Whether an outdated receipt still hides a message that is ready or taken again. It never shortens the time
        /// of another delivery.
        public var isLateAllowed: Bool

        /// Creates a change for one delivery.
        public init(_ receipt: Receipt, milliseconds: UInt64, isLateAllowed: Bool = false) {
            (self.receipt, self.milliseconds, self.isLateAllowed) = (receipt, milliseconds, isLateAllowed)
        }

        public func encode(into buffer: inout ByteBuffer) {
            receipt.encode(into: &buffer)
            buffer.writeLittle(milliseconds)
            buffer.writeBool(isLateAllowed)
        }

        public init(from reader: inout WireReader) throws(WireError) {
            self.init(try Receipt(from: &reader), milliseconds: try reader.integer(), isLateAllowed: try reader.bool())
        }
    }

    /// A message to be deleted.
    public struct Removal: WireCodable, Equatable {
        /// The message's ID.
        public var id: UInt64
        /// The delivery that must still be hidden, or `nil` to delete the message in any state.
        public var count: UInt32?

        /// Creates a removal of a message.
        public init(id: UInt64, count: UInt32? = nil) { (self.id, self.count) = (id, count) }

        /// Writes the ID (8 bytes) and a flag that says whether the count (4 bytes) follows.
        public func encode(into buffer: inout ByteBuffer) {
            buffer.writeLittle(id)
            buffer.writeOptional(count)
        }

        public init(from reader: inout WireReader) throws(WireError) {
            self.init(id: try reader.integer(), count: try reader.optionalInteger())
        }
    }

    /// A selection of messages by their state.
    public struct States: OptionSet, Sendable {
        public let rawValue: UInt8

        public init(rawValue: UInt8) { self.rawValue = rawValue }

        /// Messages that wait for a worker, or for earlier messages of their group.
        public static let ready = States(rawValue: 1)
        /// Messages whose delay or backoff has not elapsed.
        public static let delayed = States(rawValue: 2)
        /// Messages that a consumer holds, or that are taken.
        public static let held = States(rawValue: 4)
        /// Dead letters.
        public static let dead = States(rawValue: 8)
    }

    static func requireAtMost(_ limit: Int, _ count: Int, _ what: StaticString) throws(WireError) {
        guard count <= limit else { throw WireError(.limit, "\(count) \(what), the limit is \(limit)") }
    }
}
