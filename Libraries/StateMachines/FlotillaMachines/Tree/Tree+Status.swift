import FlotillaMachine
import FlotillaWire
import NIOCore

/// What a tree says about itself, and about the clients that serve it to others.
extension Tree {
    /// The answer to `Query.status`.
    @_documentation(visibility: internal)
    public struct Status: Equatable, Sendable {
        /// About how much memory the tree takes, with its history.
        public var byteCount: Int
        /// Whether it refuses puts for lack of room.
        public var isFull: Bool
        /// The newest one is last.
        public var announcements: [Announcement]
        /// The settings with the present limits; `nil` from a node before 0.4.
        public var limits: Settings?
    }

    /// What a client has said about itself. It is no key, and ends with the client's session.
    @_documentation(visibility: internal)
    public struct Announcement: Equatable, Sendable {
        public var session: SessionID
        public var content: [UInt8]
    }

    var status: Status { Status(byteCount: byteCount, isFull: isFull, announcements: announcements, limits: settings) }

    mutating func announce(_ content: [UInt8], in session: SessionID?, _ effects: inout Effects) throws(Refusal) {
        guard let session else { throw Refusal(.invalid, "an announcement needs a session") }
        let others = announcements.filter { $0.session != session }
        try Limits.check(
            content.count, "bytes in an announcement", atMost: Limits.announcementBytes, "announcementBytes")
        try Limits.check(others.count + 1, "announcements", atMost: Limits.announcements, "announcements")
        announcements = others + [Announcement(session: session, content: content)]
        effects.monitor(session)
    }
}

extension Tree.Status: WireCodable {
    public func encode(into buffer: inout ByteBuffer) {
        buffer.write(number: byteCount)
        buffer.writeBool(isFull)
        buffer.write(all: announcements)
        limits?.encode(into: &buffer)
    }

    public init(from reader: inout WireReader) throws(WireError) {
        self.init(byteCount: try reader.number(), isFull: try reader.bool(), announcements: try reader.all())
        if reader.remaining > 0 { limits = try Tree.Settings(from: &reader) }
    }
}

extension Tree.Announcement: WireCodable {
    public func encode(into buffer: inout ByteBuffer) {
        session.encode(into: &buffer)
        buffer.writeBlock(ByteBuffer(bytes: content))
    }

    public init(from reader: inout WireReader) throws(WireError) {
        self.init(
            session: try SessionID(from: &reader), content: try reader.bytes(limit: Tree.Limits.announcementBytes))
    }
}
