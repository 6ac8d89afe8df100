import FlotillaMachine
import FlotillaWire
import NIOCore

extension Queue {
    /// The limits of a queue. They are chosen when its cluster is started, and can be changed later.
    public struct Settings: WireCodable, Equatable {
        /// How often a message is delivered before it becomes a dead letter. `UInt32.max` means no limit.
        public var deliveriesMax: UInt32 = 20
        /// The maximum number of messages, including delayed messages and dead letters.
        public var messagesMax = 10_000_000
        /// The maximum total size of all messages in bytes.
        public var bytesMax = 16 << 30

        /// The limits of a cluster whose configuration has none. Other values would change the meaning of its log.
        static var unstored: Settings {
            var settings = Settings()
            (settings.deliveriesMax, settings.messagesMax, settings.bytesMax) = (20, 1_000_000, 256 << 20)
            return settings
        }

        /// The number of recent deduplication keys that a queue without a deduplication window retains.
        static let keysKept = 16_384
        /// The number of keys within a deduplication window at which the queue is full.
        static let keysMax = 1_000_000
        /// The most messages that one command may add, take, hide or remove.
        package static let batchMax = 256
        /// The size of the messages at which a take stops.
        static let takeBytes = 16 << 20
        /// The size of the messages at which a consumer receives no more, whatever its concurrency.
        static let heldBytesMax = 256 << 20
        /// The most messages that a consumer may hold.
        package static let prefetchMax: UInt32 = 4_096
        /// The prefetch limit in bytes. A consumer that holds this many bytes receives only the messages that it can
        /// process concurrently, plus one. Otherwise, the replies to its commands would queue behind large deliveries.
        static let prefetchBytes = 4 << 20
        /// The maximum number of messages in a query result. `messageBytes` limits the size of a query result and of
        /// each batch of deliveries.
        static let pageMax: UInt32 = 1_000
        static let messageBytes = 1 << 20
        /// The maximum length of a deduplication key or of a group's name in bytes.
        static let keyBytes = 255

        /// Creates settings with the default limits of a new queue.
        public init() {}

        /// Writes `deliveriesMax` (4 bytes), `messagesMax` (8 bytes) and `bytesMax` (8 bytes).
        public func encode(into buffer: inout ByteBuffer) {
            buffer.writeLittle(deliveriesMax)
            buffer.writeLittle(UInt64(messagesMax))
            buffer.writeLittle(UInt64(bytesMax))
        }

        public init(from reader: inout WireReader) throws(WireError) {
            let limits = try LimitChanges(from: &reader)
            guard let deliveriesMax = limits.deliveriesMax, let messagesMax = limits.messagesMax,
                let bytesMax = limits.bytesMax
            else { throw WireError(.limit, "a queue must take at least one message, and deliver it once") }
            (self.deliveriesMax, self.messagesMax, self.bytesMax) = (deliveriesMax, messagesMax, bytesMax)
        }

        mutating func apply(_ changes: LimitChanges) {
            deliveriesMax = changes.deliveriesMax ?? deliveriesMax
            messagesMax = changes.messagesMax ?? messagesMax
            bytesMax = changes.bytesMax ?? bytesMax
        }
    }

    /// Changes to the limits of a running queue. A `nil` value leaves that limit unchanged.
    public struct LimitChanges: WireCodable, Equatable {
        /// The number of deliveries after which a message becomes a dead letter. It is checked when a message returns
        /// to the queue.
        public var deliveriesMax: UInt32?
        /// The maximum number of messages. Lowering the limit deletes no messages.
        public var messagesMax: Int?
        /// The maximum total size of all messages in bytes. Lowering the limit deletes no messages.
        public var bytesMax: Int?

        /// Creates a change of the given limits. Omitted limits stay unchanged.
        public init(deliveriesMax: UInt32? = nil, messagesMax: Int? = nil, bytesMax: Int? = nil) {
            (self.deliveriesMax, self.messagesMax, self.bytesMax) = (deliveriesMax, messagesMax, bytesMax)
        }

        /// Whether the limits are in the supported range: fewer than 2^40 messages and fewer than 2^50 bytes.
        package var arePossible: Bool { messagesMax ?? 1 < 1 << 40 && bytesMax ?? 1 < 1 << 50 }

        /// Writes the limits in the format of `Settings`, with 0 for a limit that stays unchanged.
        public func encode(into buffer: inout ByteBuffer) {
            buffer.writeLittle(deliveriesMax ?? 0)
            buffer.writeLittle(UInt64(clamping: messagesMax ?? 0))
            buffer.writeLittle(UInt64(clamping: bytesMax ?? 0))
        }

        public init(from reader: inout WireReader) throws(WireError) {
            let deliveries: UInt32 = try reader.integer()
            let (messages, bytes): (UInt64, UInt64) = (try reader.integer(), try reader.integer())
            self.init(
                deliveriesMax: deliveries == 0 ? nil : deliveries,
                messagesMax: messages == 0 ? nil : Int(clamping: messages),
                bytesMax: bytes == 0 ? nil : Int(clamping: bytes))
            guard arePossible else {
                throw WireError(.limit, "no queue can have room for \(messages) messages and \(bytes) bytes")
            }
        }

        mutating func apply(_ changes: LimitChanges) {
            deliveriesMax = changes.deliveriesMax ?? deliveriesMax
            messagesMax = changes.messagesMax ?? messagesMax
            bytesMax = changes.bytesMax ?? bytesMax
        }
    }
}
