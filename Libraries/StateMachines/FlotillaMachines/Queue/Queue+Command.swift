import FlotillaMachine
import FlotillaWire
import NIOCore

extension Queue {
    /// A command that changes a queue.
    public enum Command: WireCodable, Equatable {
        /// Adds a message. The reply is `enqueued` or `full`.
        ///
        /// The message is not added if `key` is among the last 16,384 deduplication keys.
        ///
        /// A message of more than 16,777,196 bytes exceeds the size limit of session messages and cannot be delivered.
        /// Nodes accept up to 7 bytes more if `command-max-bytes` has its highest value.
        case enqueue(ByteBuffer, key: ByteBuffer? = nil)
        /// Makes the client's session a consumer, or changes the limit of an existing consumer. `prefetch` is the
        /// maximum number of unacknowledged messages that the consumer may hold.
        ///
        /// The reply is `done` or `noSession`, as for all commands other than `enqueue` and `enqueueLater`.
        case subscribe(prefetch: UInt32)
        /// Removes the session from the consumers, and requeues its messages.
        case unsubscribe
        /// Acknowledges messages, which removes them permanently. Messages that another consumer holds are ignored.
        case settle([UInt64])
        /// Returns messages that the session holds to the queue, for immediate redelivery.
        case giveBack([UInt64])
        /// Turns messages into dead letters. Messages that another consumer holds are ignored.
        case reject([UInt64])
        /// Resends all messages that the session holds, for example after a reconnection.
        case resume
        /// Requeues dead letters. Their earlier deliveries no longer count towards the delivery limit.
        case revive([UInt64])
        /// Removes dead letters permanently.
        case drop([UInt64])

        // The following commands were added in version 1 of the state machine.

        /// Adds a message like `enqueue`, and delays its delivery. Requires version 1.
        case enqueueLater(ByteBuffer, key: ByteBuffer? = nil, milliseconds: UInt64)
        /// Subscribes a consumer that processes `working` messages at a time, in the order of their delivery.
        ///
        /// When the consumer leaves, only the messages that it was processing count towards the delivery limit, and
        /// prefetched messages do not. Version 0 treats this command as `subscribe`, for which all deliveries count.
        case consume(prefetch: UInt32, working: UInt32)
        /// Unsubscribes a consumer that is processing `working` messages. Only those messages count towards the
        /// delivery limit, and prefetched messages do not.
        ///
        /// Version 0 treats this command as `unsubscribe`.
        case leave(working: UInt32)
        /// Changes limits of the queue.
        case changeLimits(LimitChanges)

        // The following commands were added in version 3 of the state machine.

        /// Returns messages that the session holds to the queue, for redelivery after an exponential backoff.
        ///
        /// Earlier versions treat this command as `giveBack`.
        case retry([UInt64])
        /// Returns messages that the session holds to the queue, for redelivery after a delay. Requires version 3.
        case retryLater([UInt64], milliseconds: UInt64)
    }

    /// Decodes a command, and rejects commands that `version` does not support.
    public static func readCommand(
        from reader: inout WireReader, at version: MachineVersion
    ) throws(WireError) -> Command {
        try Command(from: &reader, at: version)
    }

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
    }

    /// A message that is delivered to a consumer.
    public struct Delivery: WireCodable, Equatable, Sendable {
        /// The message's ID.
        public var id: UInt64
        /// How often the message was delivered, including this time.
        public var count: UInt32
        /// The message body.
        public var body: ByteBuffer

        /// Creates a delivery from a message's ID, delivery count and body.
        public init(id: UInt64, count: UInt32, body: ByteBuffer) {
            self.id = id
            self.count = count
            self.body = body
        }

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

        public func encode(into buffer: inout ByteBuffer) {
            let start = buffer.writerIndex
            buffer.writeList(list) { $1.encode(into: &$0) }
            // Omit `since` if it is unknown, or if a maximum-size message leaves no space for it within the size limit.
            guard since > .zero, buffer.writerIndex - start + 8 <= Limits.commandBytesMax else { return }
            buffer.writeLittle(since.rawValue)
        }

        public init(from reader: inout WireReader) throws(WireError) {
            list = try reader.list(limit: Int(Settings.prefetchMax)) { (reader) throws(WireError) -> Delivery in
                try Delivery(from: &reader)
            }
            if reader.remaining >= 8 { since = try reader.index() }
        }
    }
}

extension Queue.Command {
    /// Writes a tag byte, followed by the arguments. The tags 1 to 9 are `enqueue` to `drop`, in declaration order.
    ///
    /// The message body and the deduplication key are length-prefixed, and an absent key is empty. `prefetch` has 4
    /// bytes, and message IDs form a list. `enqueueLater` has tag 10 and ends with the delay (8 bytes). `changeLimits`
    /// has tag 11. `consume` and `leave` use the tags 2 and 3 with 4 additional bytes, which version 0 ignores. `retry`
    /// uses tag 5 with an additional byte of 1, which versions before 3 ignore. `retryLater` has tag 12 and ends with
    /// the delay (8 bytes).
    public func encode(into buffer: inout ByteBuffer) {
        func write(_ tag: UInt8, _ ids: [UInt64]) {
            buffer.writeLittle(tag)
            buffer.writeList(ids) { $0.writeLittle($1) }
        }
        switch self {
        case .enqueue(let body, let key):
            buffer.writeLittle(UInt8(1))
            buffer.writeBlock(body)
            buffer.writeBlock(key ?? ByteBuffer())
        case .subscribe(let prefetch):
            buffer.writeLittle(UInt8(2))
            buffer.writeLittle(prefetch)
        case .unsubscribe: buffer.writeLittle(UInt8(3))
        case .settle(let ids): write(4, ids)
        case .giveBack(let ids): write(5, ids)
        case .reject(let ids): write(6, ids)
        case .resume: buffer.writeLittle(UInt8(7))
        case .revive(let ids): write(8, ids)
        case .drop(let ids): write(9, ids)
        case .enqueueLater(let body, let key, let milliseconds):
            buffer.writeLittle(UInt8(10))
            buffer.writeBlock(body)
            buffer.writeBlock(key ?? ByteBuffer())
            buffer.writeLittle(milliseconds)
        case .consume(let prefetch, let working):
            buffer.writeLittle(UInt8(2))
            buffer.writeLittle(prefetch)
            buffer.writeLittle(working)
        case .leave(let working):
            buffer.writeLittle(UInt8(3))
            buffer.writeLittle(working)
        case .changeLimits(let limits):
            buffer.writeLittle(UInt8(11))
            limits.encode(into: &buffer)
        case .retry(let ids):
            write(5, ids)
            buffer.writeBool(true)
        case .retryLater(let ids, let milliseconds):
            write(12, ids)
            buffer.writeLittle(milliseconds)
        }
    }

    public init(from reader: inout WireReader) throws(WireError) {
        try self.init(from: &reader, at: Queue.versions.upperBound)
    }

    /// Decodes a command as the given state machine version does, and rejects commands that the version does not
    /// support.
    init(from reader: inout WireReader, at version: MachineVersion) throws(WireError) {
        let tag: UInt8 = try reader.integer()
        switch tag {
        case 1:
            let (body, key) = try reader.message()
            self = .enqueue(body, key: key)
        case 2:
            let prefetch: UInt32 = try reader.integer()
            guard version > 0, reader.remaining > 0 else {
                self = .subscribe(prefetch: prefetch)
                return
            }
            self = .consume(prefetch: prefetch, working: try reader.integer())
        case 3:
            guard version > 0, reader.remaining > 0 else {
                self = .unsubscribe
                return
            }
            self = .leave(working: try reader.integer())
        case 4: self = .settle(try reader.messageIDs())
        case 5:
            let ids = try reader.messageIDs()
            let backsOff = version >= 3 && reader.remaining > 0 ? try reader.bool() : false
            self = backsOff ? .retry(ids) : .giveBack(ids)
        case 6: self = .reject(try reader.messageIDs())
        case 7: self = .resume
        case 8: self = .revive(try reader.messageIDs())
        case 9: self = .drop(try reader.messageIDs())
        case 10 where version > 0:
            let (body, key) = try reader.message()
            self = .enqueueLater(body, key: key, milliseconds: try reader.integer())
        case 11 where version > 0: self = .changeLimits(try Queue.LimitChanges(from: &reader))
        case 12 where version >= 3: self = .retryLater(try reader.messageIDs(), milliseconds: try reader.integer())
        default: throw WireError(.malformed, "unknown command \(tag) of a queue")
        }
    }
}

extension Queue.Reply {
    public func encode(into buffer: inout ByteBuffer) {
        switch self {
        case .enqueued(let id, let isNew):
            buffer.writeLittle(UInt8(1))
            buffer.writeLittle(id)
            buffer.writeBool(isNew)
        case .done(let count):
            buffer.writeLittle(UInt8(2))
            buffer.writeLittle(UInt32(clamping: count))
        case .full: buffer.writeLittle(UInt8(3))
        case .noSession: buffer.writeLittle(UInt8(4))
        }
    }

    public init(from reader: inout WireReader) throws(WireError) {
        switch try reader.integer(as: UInt8.self) {
        case 1: self = .enqueued(id: try reader.integer(), isNew: try reader.bool())
        case 2: self = .done(count: Int(try reader.integer(as: UInt32.self)))
        case 3: self = .full
        case 4: self = .noSession
        case let tag: throw WireError(.malformed, "unknown reply \(tag) of a queue")
        }
    }
}

extension WireReader {
    /// Reads a message body and its optional deduplication key.
    fileprivate mutating func message() throws(WireError) -> (body: ByteBuffer, key: ByteBuffer?) {
        let body = try block(limit: Limits.commandBytesMax)
        let key = try block(limit: Queue.Settings.keyBytes)
        return (body, key.readableBytes == 0 ? nil : key)
    }

    /// Reads a list of message IDs.
    fileprivate mutating func messageIDs() throws(WireError) -> [UInt64] {
        try list(limit: Int(Queue.Settings.prefetchMax)) { (reader) throws(WireError) -> UInt64 in
            try reader.integer()
        }
    }
}
