import FlotillaWire
import NIOCore

/// A batch of undecoded results for a pipeline. The replies remain in the received frames until the pipeline decodes
/// them.
@usableFromInline
struct RawNotifications: Sendable {
    /// The result of one operation, which refers to either a reply in `bodies` or an error in `failures`.
    @usableFromInline
    struct Item: Sendable {
        @usableFromInline var correlation: UInt64
        @usableFromInline var index: LogIndex
        /// The offset of the reply in its body, or the position of the error in `failures`.
        @usableFromInline var start: UInt32
        /// The length of the reply.
        @usableFromInline var length: UInt32
        /// The position of the reply's body in `bodies`; `nil` for a failure.
        @usableFromInline var body: UInt32?
        @usableFromInline var isAnswer: Bool
    }

    @usableFromInline var items: [Item] = []
    /// The bodies of the received frames that contain the replies.
    @usableFromInline var bodies: [ByteBuffer] = []
    @usableFromInline var failures: [FlotillaError] = []
    /// How many of the items belong to queries.
    @usableFromInline var answerCount = 0

    init() {}

    /// Adds a successful result, whose reply is the range `reply` of the last element of `bodies`.
    mutating func add(_ correlation: UInt64, isAnswer: Bool, at index: LogIndex, _ reply: Range<Int>) {
        if isAnswer { answerCount += 1 }
        // The conversions lose no bits, because offsets in a frame fit into 32 bits.
        items.append(
            Item(
                correlation: correlation, index: index, start: UInt32(truncatingIfNeeded: reply.lowerBound),
                length: UInt32(truncatingIfNeeded: reply.count), body: UInt32(truncatingIfNeeded: bodies.count - 1),
                isAnswer: isAnswer))
    }

    mutating func add(_ correlation: UInt64, isAnswer: Bool, _ error: FlotillaError) {
        if isAnswer { answerCount += 1 }
        items.append(
            Item(
                correlation: correlation, index: .zero, start: UInt32(truncatingIfNeeded: failures.count), length: 0,
                body: nil, isAnswer: isAnswer))
        failures.append(error)
    }

    /// Removes all results, but keeps the memory.
    mutating func removeAll() {
        items.removeAll(keepingCapacity: true)
        bodies.removeAll(keepingCapacity: true)
        failures.removeAll()
        answerCount = 0
    }

    /// Decodes the reply of an item, or throws its error. `what` names the reply if it can't be decoded.
    @inlinable
    func read<Value: WireCodable>(
        _ item: Item, as type: Value.Type, what: StaticString
    ) throws(FlotillaError) -> Value {
        guard let body = item.body else { throw failures[Int(item.start)] }
        var reply = bodies[Int(body)]
        reply.moveWriterIndex(to: Int(item.start) + Int(item.length))
        reply.moveReaderIndex(to: Int(item.start))
        return try decode(reply, as: type, what: what)
    }
}
