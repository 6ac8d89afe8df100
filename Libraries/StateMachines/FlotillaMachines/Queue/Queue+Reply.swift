import FlotillaMachine
import FlotillaWire
import NIOCore

extension Queue {
    /// The result of a command.
    public enum Reply: WireCodable, Equatable {
        /// The ID of the message. `isNew` is `false` if a message with the same key was enqueued earlier.
        case enqueued(id: UInt64, isNew: Bool)
        /// The command succeeded. `count` is the number of messages or consumers that the command affected.
        case done(count: Int)
        /// The queue is full.
        case full
        /// The command needs a client session.
        case noSession
        /// The result for each message of an `add` command.
        case added([Added])
        /// The deliveries of a `take` command, and the time at which they were made.
        case taken([Receipt], at: LeaderTime)
        /// The result for each message of a `hide` or `remove` command.
        case outcomes([Outcome])
        /// The number of deleted messages. If there may be more, repeat the command with `continuation` as `through`.
        case purged(count: Int, continuation: UInt64?)
    }

    /// The result of adding one message.
    public struct Added: WireCodable, Equatable {
        /// The ID of the new message, or of the earlier message with the same deduplication key.
        public let id: UInt64
        /// Whether the message was added.
        public let isNew: Bool

        package init(id: UInt64, isNew: Bool) { (self.id, self.isNew) = (id, isNew) }

        public func encode(into buffer: inout ByteBuffer) {
            buffer.writeLittle(id)
            buffer.writeBool(isNew)
        }

        public init(from reader: inout WireReader) throws(WireError) {
            self.init(id: try reader.integer(), isNew: try reader.bool())
        }
    }

    /// The result of hiding or removing one message.
    public enum Outcome: UInt8, WireCodable {
        /// The message was changed.
        case done
        /// The message exists, but the delivery is no longer hidden. Nothing was changed.
        case outdated
        /// The message does not exist.
        case gone

        public func encode(into buffer: inout ByteBuffer) { buffer.writeLittle(rawValue) }

        public init(from reader: inout WireReader) throws(WireError) {
            let number: UInt8 = try reader.integer()
            guard let outcome = Outcome(rawValue: number) else {
                throw WireError(.malformed, "unknown outcome \(number) of a queue")
            }
            self = outcome
        }
    }
}

extension Queue.Reply {
    /// Writes a tag byte, followed by the values. The tags are 1 to 8, in declaration order.
    public func encode(into buffer: inout ByteBuffer) {
        func write(_ tag: UInt8, _ items: [some WireCodable]) {
            buffer.writeLittle(tag)
            buffer.writeList(items) { $1.encode(into: &$0) }
        }
        switch self {
        case .enqueued(let id, let isNew):
            buffer.writeLittle(UInt8(1))
            Queue.Added(id: id, isNew: isNew).encode(into: &buffer)
        case .done(let count):
            buffer.writeLittle(UInt8(2))
            buffer.writeLittle(UInt32(clamping: count))
        case .full: buffer.writeLittle(UInt8(3))
        case .noSession: buffer.writeLittle(UInt8(4))
        case .added(let results): write(5, results)
        case .taken(let receipts, let time):
            write(6, receipts)
            buffer.writeLittle(time.nanosecondsSince1970)
        case .outcomes(let outcomes): write(7, outcomes)
        case .purged(let count, let continuation):
            buffer.writeMultipleIntegers(UInt8(8), UInt32(clamping: count), endianness: .little)
            buffer.writeOptional(continuation)
        }
    }

    public init(from reader: inout WireReader) throws(WireError) {
        let batchMax = Queue.Settings.batchMax
        switch try reader.integer(as: UInt8.self) {
        case 1: self = .enqueued(id: try reader.integer(), isNew: try reader.bool())
        case 2: self = .done(count: Int(try reader.integer(as: UInt32.self)))
        case 3: self = .full
        case 4: self = .noSession
        case 5: self = .added(try reader.values(limit: batchMax))
        case 6:
            self = .taken(
                try reader.values(limit: batchMax), at: LeaderTime(nanosecondsSince1970: try reader.integer()))
        case 7: self = .outcomes(try reader.values(limit: batchMax))
        case 8:
            self = .purged(count: Int(try reader.integer(as: UInt32.self)), continuation: try reader.optionalInteger())
        case let tag: throw WireError(.malformed, "unknown reply \(tag) of a queue")
        }
    }
}
