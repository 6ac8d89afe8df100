import FlotillaMachine
import FlotillaWire
import NIOCore

extension Queue {
    /// A command that changes a queue.
    public enum Command: WireCodable, Equatable {
        /// Adds a message. The reply is `enqueued` or `full`.
        ///
        /// The message is not added if the queue remembers the deduplication key `key`.
        ///
        /// A message of more than 16,777,196 bytes exceeds the size limit of session messages and cannot be delivered.
        /// Nodes accept up to 7 bytes more if `command-max-bytes` has its highest value.
        case enqueue(ByteBuffer, key: ByteBuffer? = nil)
        /// Makes the client's session a consumer, or changes the limit of an existing consumer. `prefetch` is the
        /// maximum number of unacknowledged messages that the consumer may hold.
        ///
        /// The reply is `done` or `noSession`, as for all commands that do not describe another reply.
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
        /// From version 4 on, a `prefetch` of 0 pauses the consumer.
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

        // The following commands require version 4 of the state machine.

        /// Adds up to 256 messages, which can have groups and attributes. Several messages can have 2 MiB together. The
        /// reply is `added`, or `full` if no message was added because they do not all fit.
        case add([Submission])
        /// Delivers up to `count` ready messages, and hides them for the given time. `count` is at most 256. The reply
        /// is `taken`, and the query `messages` returns the bodies.
        ///
        /// When the time ends, a message is ready again, or a dead letter if it has reached the delivery limit.
        case take(count: UInt32, milliseconds: UInt64)
        /// Changes for how long up to 256 taken messages stay hidden. The reply is `outcomes`.
        case hide([Hiding])
        /// Deletes up to 256 messages. The reply is `outcomes`.
        case remove([Removal])
        /// Deletes up to 10,000 messages in the given states whose IDs are at most `through`, and forgets their
        /// deduplication keys. The reply is `purged`.
        case purge(States, through: UInt64 = .max)
        /// Changes options of the queue. The reply is `done` with a count of 1, or of 0 if the revision differs. It is
        /// `full` if the labels would exceed their limits.
        case changeOptions(OptionChanges)

        /// The messages that the command adds.
        var submissions: [Submission] {
            switch self {
            case .enqueue(let body, let key), .enqueueLater(let body, let key, _): [Submission(body, key: key)]
            case .add(let submissions): submissions
            default: []
            }
        }
    }

    /// Recognises an `enqueue` without a key, so that the leader need not decode the commonest command.
    public static func recognizesEncoded(_ command: UnsafeRawBufferPointer) -> Bool {
        guard command.count >= 9, command[0] == 1 else { return false }
        let length = Int(UInt32(littleEndian: command.loadUnaligned(fromByteOffset: 1, as: UInt32.self)))
        return length == command.count - 9 && length <= Limits.commandBytesMax
            && command.loadUnaligned(fromByteOffset: 5 + length, as: UInt32.self) == 0
    }

    /// Decodes a command, and rejects commands that `version` does not support.
    public static func readCommand(
        from reader: inout WireReader, at version: MachineVersion
    ) throws(WireError) -> Command {
        try Command(from: &reader, at: version)
    }
}

extension Queue.Command {
    /// Writes a tag byte, followed by the arguments. The tags 1 to 9 are `enqueue` to `drop`, in declaration order.
    ///
    /// The message body and the deduplication key are length-prefixed, and an absent key is empty. `prefetch` has 4
    /// bytes, and message IDs form a list. `enqueueLater` has tag 10 and ends with the delay (8 bytes). `changeLimits`
    /// has tag 11. `consume` and `leave` use the tags 2 and 3 with 4 additional bytes, which version 0 ignores. `retry`
    /// uses tag 5 with an additional byte of 1, which versions before 3 ignore. `retryLater` has tag 12 and ends with
    /// the delay (8 bytes). The tags 13 to 18 are `add` to `changeOptions`.
    public func encode(into buffer: inout ByteBuffer) {
        func write(_ tag: UInt8, _ ids: [UInt64]) {
            buffer.writeLittle(tag)
            buffer.writeList(ids) { $0.writeLittle($1) }
        }
        func write(_ tag: UInt8, items: [some WireCodable]) {
            buffer.writeLittle(tag)
            buffer.writeList(items) { $1.encode(into: &$0) }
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
        case .add(let submissions): write(13, items: submissions)
        case .take(let count, let milliseconds):
            buffer.writeMultipleIntegers(UInt8(14), count, milliseconds, endianness: .little)
        case .hide(let hidings): write(15, items: hidings)
        case .remove(let removals): write(16, items: removals)
        case .purge(let states, let last):
            buffer.writeMultipleIntegers(UInt8(17), states.rawValue, last, endianness: .little)
        case .changeOptions(let changes):
            buffer.writeLittle(UInt8(18))
            changes.encode(into: &buffer)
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
        case 13...18 where version >= 4: try self.init(ofVersion4: tag, from: &reader)
        default: throw WireError(.malformed, "unknown command \(tag) of a queue")
        }
    }

    private init(ofVersion4 tag: UInt8, from reader: inout WireReader) throws(WireError) {
        let batchMax = Queue.Settings.batchMax
        switch tag {
        case 13:
            let submissions: [Queue.Submission] = try reader.values(limit: batchMax)
            try Queue.Submission.check(submissions)
            self = .add(submissions)
        case 14:
            let count: UInt32 = try reader.integer()
            guard count <= batchMax else {
                throw WireError(.limit, "a take of \(count) messages, the limit is \(batchMax)")
            }
            self = .take(count: count, milliseconds: try reader.integer())
        case 15: self = .hide(try reader.values(limit: batchMax))
        case 16: self = .remove(try reader.values(limit: batchMax))
        case 17:
            let states = Queue.States(rawValue: try reader.integer())
            guard states.isSubset(of: [.ready, .delayed, .held, .dead]) else {
                throw WireError(.malformed, "unknown states \(states.rawValue) of messages")
            }
            self = .purge(states, through: try reader.integer())
        default: self = .changeOptions(try Queue.OptionChanges(from: &reader))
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
