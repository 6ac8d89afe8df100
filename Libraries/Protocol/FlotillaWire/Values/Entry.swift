/// The kind of a log entry.
@_documentation(visibility: internal)
public enum EntryKind: UInt8, Sendable, CaseIterable {
    /// A command for the state machine, after a `CommandPrefix`.
    case command = 1
    /// An entry without a command. A leader appends a no-op at the start of its term, to upgrade the state machine
    /// version, or as a probe before a membership change. The body contains the state machine version that applies from
    /// this entry.
    case noop = 2
    /// A new membership of the cluster, which applies from this entry.
    case configuration = 3
    /// Registers a client session.
    case sessionRegister = 4
    /// Closes or expires the client sessions that are listed in the body.
    case sessionExpire = 5
    /// Tells the state machine that a client session which it monitors has been closed or has expired.
    case down = 6
    /// Tells the state machine that a node which it monitors is up.
    case nodeUp = 7
    /// Tells the state machine that a node which it monitors is down.
    case nodeDown = 8
    /// Tells the state machine that one of its timers has fired.
    case timeout = 9
    /// Deletes the cluster. No later entry is applied.
    case endOfLife = 10
}

/// The header of an encoded log entry: 40 bytes, little-endian.
///
/// | offset | bytes | field |
/// | --- | --- | --- |
/// | 0 | 1 | kind |
/// | 1 | 1 | flags, currently 0 |
/// | 2 | 2 | mark of a checked command, or 0 |
/// | 4 | 4 | length of the body |
/// | 8 | 8 | index |
/// | 16 | 8 | term |
/// | 24 | 8 | leader's time, nanoseconds since 1970 |
/// | 32 | 4 | CRC32C of the body |
/// | 36 | 4 | CRC32C of bytes 0 to 35 |
///
/// The body has a separate checksum, so an entry with a corrupted body can still be identified (by index, term and body
/// checksum) and repaired from another member.
@_documentation(visibility: internal)
public struct EntryHeader: Equatable, Sendable {
    public static let byteCount = 40

    public var kind: EntryKind
    /// The body's checksum in the upper 32 bits, and its length in the lower 32 bits. The fields are packed because the
    /// compiler keeps a struct in registers only if the struct stores at most six numbers.
    @usableFromInline var body: UInt64
    public var index: LogIndex
    /// The term of the leader that appended the entry.
    public var term: Term
    /// The time at which the leader appended the entry, in nanoseconds since 1970. The time is never earlier than the
    /// time of the preceding entry.
    public var time: UInt64
    /// Records that the leader successfully decoded the command, and with which state machine version. The value is 0
    /// if the leader did not check the command.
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

    /// Returns the value of the header field `mark`, which records that the leader successfully decoded a command with
    /// the given state machine version.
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

    /// Writes the encoded header to `base`, which must point to at least 40 writable bytes.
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
        /// The header's checksum matches, but this release does not know the entry kind.
        case unknownKind(UInt8)
        /// The header is valid, but the body's checksum does not match.
        case bodyChecksum
    }

    /// Reads a header and verifies the header's checksum. The body is not verified.
    @inlinable
    public static func load(from bytes: UnsafeRawBufferPointer) throws(Damage) -> EntryHeader {
        guard bytes.count >= byteCount, let base = bytes.baseAddress else { throw .truncated }
        let checksum = UInt32(littleEndian: base.loadUnaligned(fromByteOffset: 36, as: UInt32.self))
        guard Checksum.crc32c(base, count: 36) == checksum else { throw .headerChecksum }
        guard let header = loadTrusted(from: base) else { throw .unknownKind(bytes[0]) }
        return header
    }

    /// Reads a header whose checksum has already been verified. Returns `nil` if the entry kind is unknown.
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
