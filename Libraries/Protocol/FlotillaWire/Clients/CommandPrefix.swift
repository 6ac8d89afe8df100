import NIOCore

/// Which server answers a command, and when. Nodes serve `none`, `leader` and `afterAppend`.
@_documentation(visibility: internal)
public enum ReplyMode: UInt8, Sendable, CaseIterable {
    /// No server.
    case none = 0
    /// The leader, once the command is committed and applied.
    case leader = 1
    /// The voter on the client's own node, once it has applied the command.
    case local = 2
    /// A named member, once it has applied the command.
    case member = 3
    /// The leader, as soon as it has appended the command to its log.
    case afterAppend = 4
}

/// The bytes before the state machine's command in an entry's body.
///
/// Byte 0 is the reply mode. Byte 1 says which optional parts follow. Bit 0: session, serial and lowest open serial,
/// three 64-bit numbers. Bit 1: the origin, a 64-bit client number and a 64-bit correlation. Bytes 2 and 3 are zero.
@_documentation(visibility: internal)
public struct CommandPrefix: Equatable, Sendable {
    /// The length of a prefix without optional parts.
    public static let shortByteCount = 4
    /// The bit for a session, in the first four bytes read as a little-endian number.
    public static let sessionFlag: UInt32 = 1 << 8

    /// The place of a command in its client session, by which the cluster applies it only once.
    public struct Session: Equatable, Sendable {
        /// The number of the session in its cluster.
        public var id: UInt64
        /// The number of the command in the session, from 1 on. A command keeps it when it is sent again.
        public var serial: UInt64
        /// The lowest serial whose reply the client has not received yet. The cluster forgets the replies below it.
        public var lowestOpenSerial: UInt64
        public init(id: UInt64, serial: UInt64, lowestOpenSerial: UInt64) {
            self.id = id
            self.serial = serial
            self.lowestOpenSerial = lowestOpenSerial
        }

        /// Writes the numbers into a body whose prefix has room for a session.
        public func store(to body: UnsafeMutableRawBufferPointer) {
            precondition(
                body.count >= shortByteCount + 24 && body[1] & 1 != 0, "a command without room for its session")
            body.storeBytes(of: id.littleEndian, toByteOffset: shortByteCount, as: UInt64.self)
            body.storeBytes(of: serial.littleEndian, toByteOffset: shortByteCount + 8, as: UInt64.self)
            body.storeBytes(of: lowestOpenSerial.littleEndian, toByteOffset: shortByteCount + 16, as: UInt64.self)
        }

        /// Whether the numbers are possible: serials start at 1, and a command lies within the window of open serials.
        public var isInOrder: Bool {
            id > 0 && lowestOpenSerial > 0 && serial >= lowestOpenSerial
                && serial - lowestOpenSerial < Limits.openCommandsPerSession
        }
    }

    /// The client that sent a command, so that a later leader could answer it.
    public struct Origin: Equatable, Sendable {
        /// The random number of the client.
        public var client: UInt64
        /// The correlation that the client gave the command.
        public var correlation: UInt64
        public init(client: UInt64, correlation: UInt64) {
            self.client = client
            self.correlation = correlation
        }
    }

    /// Which server answers.
    public var replyMode: ReplyMode
    /// The command's place in its session, if it has one.
    public var session: Session?
    /// The client that sent it, if that is recorded.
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

    /// The length of the prefix at the start of a body; `nil` if this version does not know its form.
    @inlinable
    public static func length(in body: UnsafeRawBufferPointer) -> Int? {
        guard body.count >= shortByteCount, body[0] <= ReplyMode.afterAppend.rawValue, body[1] <= 3, body[2] == 0,
            body[3] == 0
        else { return nil }
        let length = shortByteCount + (body[1] & 1 == 0 ? 0 : 24) + (body[1] & 2 == 0 ? 0 : 16)
        return body.count >= length ? length : nil
    }

    /// The place in a session of the command in a body; `nil` if it has none. `length(in:)` must have accepted the
    /// prefix.
    @inlinable
    public static func session(in body: ByteBuffer) -> Session? { body.withUnsafeReadableBytes { session(in: $0) } }

    /// The place in a session of the command in a body; `nil` if it has none. `length(in:)` must have accepted the
    /// prefix.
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
