import NIOCore

/// Selects which member replies to a command, and when. Nodes support only `none`, `leader` and `afterAppend`.
@_documentation(visibility: internal)
public enum ReplyMode: UInt8, Sendable, CaseIterable {
    /// No member replies.
    case none = 0
    /// The leader replies once the command is committed and applied.
    case leader = 1
    /// The voter on the client's own node replies once that voter has applied the command.
    case local = 2
    /// A member that the client names replies once that member has applied the command.
    case member = 3
    /// The leader replies as soon as it has appended the command to its log.
    case afterAppend = 4
}

/// The header that precedes the state machine's command in the body of a log entry.
///
/// Byte 0 is the reply mode, byte 1 has a flag for each optional part that follows, and bytes 2 and 3 are zero. Bit 0
/// of the flags announces the session ID, the command's serial number and the lowest unacknowledged serial number. Bit
/// 1 announces the origin, which is a client number and a correlation ID. All of these numbers have 64 bits.
@_documentation(visibility: internal)
public struct CommandPrefix: Equatable, Sendable {
    /// The length of a prefix without optional parts.
    public static let shortByteCount = 4
    /// The flag for the session fields, when the first four bytes are read as a little-endian integer.
    public static let sessionFlag: UInt32 = 1 << 8

    /// The session fields of a command, which let the cluster detect duplicates and apply the command only once.
    public struct Session: Equatable, Sendable {
        /// The session's ID within its cluster.
        public var id: UInt64
        /// The command's sequence number within the session, starting at 1. A retry has the same serial.
        public var serial: UInt64
        /// The lowest serial whose reply the client has not received. The cluster discards the replies to lower
        /// serials.
        public var lowestOpenSerial: UInt64
        public init(id: UInt64, serial: UInt64, lowestOpenSerial: UInt64) {
            self.id = id
            self.serial = serial
            self.lowestOpenSerial = lowestOpenSerial
        }

        /// Overwrites the session fields of an encoded command, whose prefix must already contain session fields.
        public func store(to body: UnsafeMutableRawBufferPointer) {
            precondition(
                body.count >= shortByteCount + 24 && body[1] & 1 != 0, "a command without room for its session")
            body.storeBytes(of: id.littleEndian, toByteOffset: shortByteCount, as: UInt64.self)
            body.storeBytes(of: serial.littleEndian, toByteOffset: shortByteCount + 8, as: UInt64.self)
            body.storeBytes(of: lowestOpenSerial.littleEndian, toByteOffset: shortByteCount + 16, as: UInt64.self)
        }

        /// Whether the session fields are valid. Session IDs and serial numbers start at 1, and `serial` must be within
        /// the window of `Limits.openCommandsPerSession` numbers that starts at `lowestOpenSerial`.
        public var isInOrder: Bool {
            id > 0 && lowestOpenSerial > 0 && serial >= lowestOpenSerial
                && serial - lowestOpenSerial < Limits.openCommandsPerSession
        }
    }

    /// Identifies the client that sent a command, so that a later leader could reply. Nodes do not accept this part
    /// yet.
    public struct Origin: Equatable, Sendable {
        /// The random number that identifies the client.
        public var client: UInt64
        /// The correlation ID that the client gave the command.
        public var correlation: UInt64
        public init(client: UInt64, correlation: UInt64) {
            self.client = client
            self.correlation = correlation
        }
    }

    /// Which member replies, and when.
    public var replyMode: ReplyMode
    /// The session fields, or `nil` for a command without a session.
    public var session: Session?
    /// The client that sent the command, or `nil` if the client is not recorded.
    public var origin: Origin?

    public init(replyMode: ReplyMode = .leader, session: Session? = nil, origin: Origin? = nil) {
        self.replyMode = replyMode
        self.session = session
        self.origin = origin
    }

    /// The length of the encoded prefix.
    public var byteCount: Int { Self.shortByteCount + (session == nil ? 0 : 24) + (origin == nil ? 0 : 16) }

    /// Appends the encoded prefix.
    public func encode(into buffer: inout ByteBuffer) {
        let parts: UInt8 = (session == nil ? 0 : 1) | (origin == nil ? 0 : 2)
        buffer.writeLittle(UInt32(replyMode.rawValue) | UInt32(parts) << 8)
        if let session {
            buffer.writeLittle(session.id)
            buffer.writeLittle(session.serial)
            buffer.writeLittle(session.lowestOpenSerial)
        }
        if let origin {
            buffer.writeLittle(origin.client)
            buffer.writeLittle(origin.correlation)
        }
    }

    /// Returns the length of the prefix at the start of `body`, or `nil` if the prefix is incomplete or has an unknown
    /// format.
    @inlinable
    public static func length(in body: UnsafeRawBufferPointer) -> Int? {
        guard body.count >= shortByteCount, body[0] <= ReplyMode.afterAppend.rawValue, body[1] <= 3, body[2] == 0,
            body[3] == 0
        else { return nil }
        let length = shortByteCount + (body[1] & 1 == 0 ? 0 : 24) + (body[1] & 2 == 0 ? 0 : 16)
        return body.count >= length ? length : nil
    }

    /// Returns the session fields of an encoded command, or `nil` if the command has no session. The caller must have
    /// validated the prefix with `length(in:)`.
    @inlinable
    public static func session(in body: ByteBuffer) -> Session? { body.withUnsafeReadableBytes { session(in: $0) } }

    /// Returns the session fields of an encoded command, or `nil` if the command has no session. The caller must have
    /// validated the prefix with `length(in:)`.
    @inlinable
    public static func session(in body: UnsafeRawBufferPointer) -> Session? {
        guard body.count >= shortByteCount + 24, body[1] & 1 != 0, let base = body.baseAddress else { return nil }
        func number(_ offset: Int) -> UInt64 {
            UInt64(littleEndian: base.loadUnaligned(fromByteOffset: shortByteCount + offset, as: UInt64.self))
        }
        return Session(id: number(0), serial: number(8), lowestOpenSerial: number(16))
    }

    /// Reads a prefix; throws if it is incomplete or of an unknown form.
    public init(from reader: inout WireReader) throws(WireError) {
        let mode: UInt8 = try reader.integer()
        let parts: UInt8 = try reader.integer()
        let reserved: UInt16 = try reader.integer()
        guard let replyMode = ReplyMode(rawValue: mode), parts <= 3, reserved == 0 else {
            throw WireError(.malformed, "unknown command prefix")
        }
        self.init(replyMode: replyMode)
        if parts & 1 != 0 {
            session = try Session(
                id: reader.integer(), serial: reader.integer(), lowestOpenSerial: reader.integer())
        }
        if parts & 2 != 0 { origin = try Origin(client: reader.integer(), correlation: reader.integer()) }
    }
}
