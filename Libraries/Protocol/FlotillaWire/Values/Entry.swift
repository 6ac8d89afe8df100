/// The kind of a log entry.
@_documentation(visibility: internal)
public enum EntryKind: UInt8, Sendable, CaseIterable {
    /// A command for the state machine, after a `CommandPrefix`.
    case command = 1
    /// The first entry of a leader's term. Its body is the version of the state machine that is effective from here on.
    case noop = 2
    /// The members of the cluster from here on.
    case configuration = 3
    /// Registers a client session.
    case sessionRegister = 4
    /// Ends the sessions that it names.
    case sessionExpire = 5
    /// Tells the state machine that a client session which it monitors has ended.
    case down = 6
    /// Tells the state machine that a node which it monitors is up.
    case nodeUp = 7
    /// Tells the state machine that a node which it monitors is down.
    case nodeDown = 8
    /// Tells the state machine that one of its timers has fired.
    case timeout = 9
    /// Ends the cluster, which is being deleted. Nothing after it is applied.
    case endOfLife = 10
}

/// The fixed start of an encoded entry: 40 bytes, little-endian.
///
/// | offset | bytes | field |
/// | --- | --- | --- |
/// | 0 | 1 | kind |
/// | 1 | 1 | flags, 0 so far |
/// | 2 | 2 | mark of a checked command, or 0 |
/// | 4 | 4 | length of the body |
/// | 8 | 8 | index |
/// | 16 | 8 | term |
/// | 24 | 8 | leader's time, nanoseconds since 1970 |
/// | 32 | 4 | CRC32C of the body |
/// | 36 | 4 | CRC32C of bytes 0 to 35 |
///
/// The body has its own checksum, so an entry with a damaged body can still be identified (by index, term and body
/// checksum), and repaired from another member.
@_documentation(visibility: internal)
public struct EntryHeader: Equatable, Sendable {
    public static let byteCount = 40

    public var kind: EntryKind
    /// The checksum of the body in the upper half, and its length in the lower. The compiler keeps a struct in registers
    /// only if it has at most six stored numbers.
    @usableFromInline var body: UInt64
    public var index: LogIndex
    /// The term of the leader that appended it.
    public var term: Term
    /// The leader's clock at that time, in nanoseconds since 1970. Never lower than in the entry before.
    public var time: UInt64
    /// Says that the leader could read the command, and at which version of the machine; 0 if it has not checked that.
    /// Releases before 0.3 ignore it.
    public var mark: UInt16 = 0

    /// The length of the body.
    @inlinable
    public var bodyLength: UInt32 {
        get { UInt32(truncatingIfNeeded: body) }
        set { body = UInt64(bodyChecksum) << 32 | UInt64(newValue) }
    }

    @inlinable
    public var bodyChecksum: UInt32 {
        get { UInt32(truncatingIfNeeded: body >> 32) }
        set { body = UInt64(newValue) << 32 | UInt64(bodyLength) }
    }

    /// The mark of a command that was checked at a version.
    @inlinable
    public static func mark(checkedAt version: MachineVersion) -> UInt16 {
        UInt16(truncatingIfNeeded: version.rawValue % UInt32(UInt16.max)) + 1
    }

    @inlinable
    public init(
        kind: EntryKind, bodyLength: UInt32, index: LogIndex, term: Term, time: UInt64, bodyChecksum: UInt32
    ) {
        self.kind = kind
        body = UInt64(bodyChecksum) << 32 | UInt64(bodyLength)
        self.index = index
        self.term = term
        self.time = time
    }

    /// The length of header and body together.
    @inlinable
    public var entryLength: Int { Self.byteCount + Int(bodyLength) }

    /// Writes the 40 bytes to `base`, which must have room for them.
    @inlinable
    public func store(to base: UnsafeMutableRawPointer) {
        base.storeBytes(of: (UInt32(kind.rawValue) | UInt32(mark) << 16).littleEndian, as: UInt32.self)
        base.storeBytes(of: bodyLength.littleEndian, toByteOffset: 4, as: UInt32.self)
        base.storeBytes(of: index.rawValue.littleEndian, toByteOffset: 8, as: UInt64.self)
        base.storeBytes(of: term.rawValue.littleEndian, toByteOffset: 16, as: UInt64.self)
        base.storeBytes(of: time.littleEndian, toByteOffset: 24, as: UInt64.self)
        base.storeBytes(of: bodyChecksum.littleEndian, toByteOffset: 32, as: UInt32.self)
        let checksum = Checksum.crc32c(base, count: 36)
        base.storeBytes(of: checksum.littleEndian, toByteOffset: 36, as: UInt32.self)
    }

    /// Why an entry can't be read.
    public enum Damage: Error, Equatable, Sendable {
        /// The bytes end before the entry does.
        case truncated
        /// The header's checksum does not match.
        case headerChecksum
        /// The checksum is right, but this version does not know the kind.
        case unknownKind(UInt8)
        /// The header is right but the body's checksum does not match.
        case bodyChecksum
    }

    /// Reads a header and checks its checksum, not that of the body.
    @inlinable
    public static func load(from bytes: UnsafeRawBufferPointer) throws(Damage) -> EntryHeader {
        guard bytes.count >= byteCount, let base = bytes.baseAddress else { throw .truncated }
        let checksum = UInt32(littleEndian: base.loadUnaligned(fromByteOffset: 36, as: UInt32.self))
        guard Checksum.crc32c(base, count: 36) == checksum else { throw .headerChecksum }
        guard let header = loadTrusted(from: base) else { throw .unknownKind(bytes[0]) }
        return header
    }

    /// Reads a header whose checksum was verified before. `nil` if the kind is unknown.
    @inlinable
    public static func loadTrusted(from base: UnsafeRawPointer) -> EntryHeader? {
        guard let kind = EntryKind(rawValue: base.load(as: UInt8.self)) else { return nil }
        var header = EntryHeader(
            kind: kind,
            bodyLength: UInt32(littleEndian: base.loadUnaligned(fromByteOffset: 4, as: UInt32.self)),
            index: LogIndex(UInt64(littleEndian: base.loadUnaligned(fromByteOffset: 8, as: UInt64.self))),
            term: Term(UInt64(littleEndian: base.loadUnaligned(fromByteOffset: 16, as: UInt64.self))),
            time: UInt64(littleEndian: base.loadUnaligned(fromByteOffset: 24, as: UInt64.self)),
            bodyChecksum: UInt32(littleEndian: base.loadUnaligned(fromByteOffset: 32, as: UInt32.self)))
        header.mark = UInt16(littleEndian: base.loadUnaligned(fromByteOffset: 2, as: UInt16.self))
        return header
    }

    /// Reads the entry at the start of `bytes` and checks both checksums.
    ///
    /// - Returns: the header; the body is `bytes[40 ..< header.entryLength]`.
    @inlinable
    public static func verify(_ bytes: UnsafeRawBufferPointer) throws(Damage) -> EntryHeader {
        let header = try load(from: bytes)
        guard bytes.count >= header.entryLength else { throw .truncated }
        let body = UnsafeRawBufferPointer(rebasing: bytes[byteCount..<header.entryLength])
        guard Checksum.crc32c(body) == header.bodyChecksum else { throw .bodyChecksum }
        return header
    }
}
