import NIOCore

/// Flags that a state machine attaches to a message, so that the receiving client can distinguish kinds of messages.
public struct MessageMark: OptionSet, Sendable, Hashable {
    /// The flags as a bit mask.
    public let rawValue: UInt8
    /// Creates a set of flags from a bit mask.
    public init(rawValue: UInt8) { self.rawValue = rawValue }
    /// The message informs the receiver of an event.
    public static let event = MessageMark(rawValue: 1)
    /// The message asks the receiver to perform an action.
    public static let cast = MessageMark(rawValue: 2)
}

/// The body of a `sessionEvents` frame, in which a member pushes events to a client session. Each member sends an event
/// at most once.
package struct SessionEvents: Equatable, Sendable, WireCodable {
    package enum Event: Equatable, Sendable {
        /// A message of the state machine.
        case message(ByteBuffer, MessageMark)
        /// A command that the state machine had appended for this session was applied at `index`, with this reply.
        case applied(correlation: UInt64, index: LogIndex, reply: ByteBuffer)
        /// The member is not the leader any more. The client must find the next leader and send it `keepSessions`.
        case deposed
    }

    /// The member that sends the events.
    package var server: ServerUID
    /// The session that receives the events.
    package var session: SessionID
    /// The events, in order.
    package var events: [Event]

    /// Creates a batch of events for a session.
    package init(server: ServerUID, session: SessionID, events: [Event]) {
        self.server = server
        self.session = session
        self.events = events
    }

    package func encode(into buffer: inout ByteBuffer) {
        buffer.writeIdentifier(server)
        session.encode(into: &buffer)
        buffer.writeList(events) { buffer, event in
            switch event {
            case .message(let bytes, let mark):
                buffer.writeLittle(UInt8(0))
                buffer.writeLittle(mark.rawValue)
                buffer.writeBlock(bytes)
            case .applied(let correlation, let index, let reply):
                buffer.writeLittle(UInt8(1))
                buffer.writeLittle(correlation)
                buffer.writeLittle(index.rawValue)
                buffer.writeBlock(reply)
            case .deposed: buffer.writeLittle(UInt8(2))
            }
        }
    }

    package init(from reader: inout WireReader) throws(WireError) {
        self.init(
            server: try reader.identifier(), session: try SessionID(from: &reader),
            events: try reader.list(limit: Limits.eventsPerFrame) { (reader) throws(WireError) -> Event in
                switch try reader.integer(as: UInt8.self) {
                case 0:
                    let mark = MessageMark(rawValue: try reader.integer())
                    return .message(try reader.block(limit: Limits.commandBytesMax), mark)
                case 1:
                    return .applied(
                        correlation: try reader.integer(), index: try reader.index(),
                        reply: try reader.block(limit: Limits.commandBytesMax))
                case 2: return .deposed
                case let kind: throw WireError(.malformed, "kind \(kind) of a session's events")
                }
            })
    }
}
