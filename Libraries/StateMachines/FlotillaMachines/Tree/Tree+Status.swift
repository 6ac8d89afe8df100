import FlotillaMachine
import FlotillaWire
import NIOCore

/// The status of a tree, and the announcements of clients, such as gateways, that serve the tree to other clients.
extension Tree {
    /// The answer to `Query.status`.
    @_documentation(visibility: internal)
    public struct Status: Equatable, Sendable {
        /// The approximate memory use of the tree in bytes, including its history.
        public var byteCount: Int
        /// Whether the tree rejects puts because it exceeds `max-bytes`.
        public var isFull: Bool
        /// The announcements of the active sessions, oldest first.
        public var announcements: [Announcement]
        /// The tree's current settings.
        public var limits: Settings
    }

    /// Data that a client publishes about itself.
    ///
    /// An announcement is stored separately from the keys, and is removed when the client's session is closed or
    /// expires.
    @_documentation(visibility: internal)
    public struct Announcement: Equatable, Sendable {
        /// The session that published the announcement.
        public var session: SessionID
        /// The published bytes, which the tree does not interpret.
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
        limits.encode(into: &buffer)
    }

    public init(from reader: inout WireReader) throws(WireError) {
        self.init(
            byteCount: try reader.number(), isFull: try reader.bool(), announcements: try reader.all(),
            limits: try Tree.Settings(from: &reader))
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
