import FlotillaMachine
import FlotillaWire
import NIOCore

extension Queue {
    /// A message and its state. Its times are zero if the events happened before version 4.
    struct Entry: Sendable {
        enum State: Equatable, Sendable {
            /// The message can be delivered.
            case ready(since: LeaderTime)
            /// The message waits for other messages of its group.
            case blocked
            case delayed(until: LeaderTime)
            /// A `take` command has hidden the message.
            case taken(until: LeaderTime)
            case held(by: SessionID)
            case dead
        }

        /// The value at which the `deliveries` counter stops increasing.
        static let deliveriesMax = UInt32.max - 1

        var body: Body
        var group: Name?
        var enqueuedAt = LeaderTime.zero
        var firstDeliveredAt = LeaderTime.zero
        /// The log index at which the message was last assigned to a consumer. Zero if that consumer has not declared
        /// how many messages it processes concurrently.
        var assignedAt = LogIndex.zero
        var deliveries: UInt32 = 0
        /// The number of deliveries that do not count towards the delivery limit, because the message was revived from
        /// the dead letters, or because a consumer had only prefetched the message.
        var forgiven: UInt32 = 0
        var state: State

        /// The deliveries that count towards the delivery limit and the backoff.
        var countedDeliveries: UInt32 { deliveries - forgiven }

        var holder: SessionID? { if case .held(let session) = state { session } else { nil } }

        /// When a delayed or taken message becomes ready.
        var due: LeaderTime? {
            switch state {
            case .delayed(let time), .taken(let time): time
            case .ready, .blocked, .held, .dead: nil
            }
        }

        /// Records a delivery.
        mutating func deliver(as state: State, at time: LeaderTime) {
            if deliveries == 0 { firstDeliveredAt = time }
            if deliveries < Self.deliveriesMax { deliveries += 1 }
            self.state = state
        }

        /// Exempts the last delivery from the delivery limit. `deliveries` is not decremented, because consumers use
        /// that count to distinguish deliveries.
        mutating func forgiveDelivery() { if forgiven < deliveries { forgiven += 1 } }
    }

    /// Where a message's body and attributes are stored.
    enum Body: Sendable {
        /// The body is part of the state, and there are no attributes. A `ByteBuffer` would round its capacity up to a
        /// power of two.
        case inline([UInt8])
        case logged(Location)

        /// The largest body that version 4 keeps in the state. A log entry would cost more disk space than such a body.
        static let inlineBytesMax = 64

        /// The size of the body and the attributes in bytes.
        var size: Int {
            switch self {
            case .inline(let bytes): bytes.count
            case .logged(let location): Int(location.size)
            }
        }

        var location: Location? { if case .logged(let location) = self { location } else { nil } }
    }

    /// The position of a message in the Raft log.
    struct Location: Sendable {
        var index: LogIndex
        var size: UInt32
        /// The size of all messages of the command, which a reader has to load.
        var commandSize: UInt32
        /// The message's position among the messages of the command.
        var position: UInt8
    }

    /// The bytes of a group's name or of a deduplication key.
    struct Name: Comparable, Sendable {
        let bytes: [UInt8]

        init(_ text: String) { bytes = Array(text.utf8) }
        init(_ buffer: ByteBuffer) { bytes = Array(buffer: buffer) }

        var text: String { String(decoding: bytes, as: UTF8.self) }

        static func < (left: Name, right: Name) -> Bool {
            left.bytes.withUnsafeBytes { left in right.bytes.withUnsafeBytes { ByteOrder.compare(left, $0) < 0 } }
        }
    }
}

extension LeaderTime {
    static var zero: LeaderTime { LeaderTime(nanosecondsSince1970: 0) }

    func advanced(byMilliseconds milliseconds: UInt64) -> LeaderTime {
        advanced(by: .milliseconds(Int64(clamping: milliseconds)))
    }
}
