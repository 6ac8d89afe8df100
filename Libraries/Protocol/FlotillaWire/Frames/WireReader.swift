import NIOCore

/// Reads little-endian fields from a buffer. It checks every length before using it.
///
/// Bytes left over at the end of a message are no error: a newer minor version may have added fields there.
public struct WireReader: Sendable {
    @usableFromInline var unread: ByteBuffer
    /// Whether the bytes are a command that was appended before format level 1. It must be read as it was then.
    package var isOfUncheckedEntry = false
    package var unknownFields = UnknownFields.skipped

    /// What a `FlotillaCodable` type does with fields that it does not have.
    package enum UnknownFields: Sendable {
        case skipped
        case refused
        /// They are skipped, and reported if a state is being restored.
        case reported
    }

    /// A reader of the buffer's readable bytes.
    @inlinable
    public init(_ buffer: ByteBuffer) { unread = buffer }

    /// A reader of a command in the log.
    @usableFromInline
    package init(command: ByteBuffer, isChecked: Bool) {
        unread = command
        isOfUncheckedEntry = !isChecked
    }

    /// A reader of a query. An answer that ignores a part of its query would be wrong.
    @usableFromInline
    package init(query: ByteBuffer) {
        unread = query
        unknownFields = .refused
    }

    /// What has not been read yet.
    @inlinable
    public var rest: ByteBuffer { unread }

    /// How many bytes have not been read yet.
    @inlinable
    public var remaining: Int { unread.readableBytes }

    /// Reads a fixed-width integer.
    @inlinable @inline(__always)
    public mutating func integer<Number: FixedWidthInteger>(
        as type: Number.Type = Number.self
    ) throws(WireError) -> Number {
        // A single access to the bytes: `readInteger` makes several, and every field of every message is read here.
        let size = MemoryLayout<Number>.size
        guard unread.readableBytes >= size else { throw Self.truncated(size, left: unread.readableBytes) }
        let start = unread.readerIndex
        let value = unread.withVeryUnsafeBytes { $0.loadUnaligned(fromByteOffset: start, as: type) }
        unread.moveReaderIndex(forwardBy: size)
        return Number(littleEndian: value)
    }

    @usableFromInline @inline(never)
    static func truncated(_ expected: Int, left: Int) -> WireError {
        WireError(.truncated, "\(expected) bytes expected, \(left) left")
    }

    /// Reads one byte that must be 0 or 1.
    @inlinable
    public mutating func bool() throws(WireError) -> Bool { try Self.bool(try integer()) }

    @inlinable
    static func bool(_ byte: UInt8) throws(WireError) -> Bool {
        switch byte {
        case 0: return false
        case 1: return true
        default: throw WireError(.malformed, "a truth value is neither 0 nor 1")
        }
    }

    /// Reads the next `count` bytes as a slice, which shares memory with the source.
    @inlinable
    public mutating func slice(_ count: Int) throws(WireError) -> ByteBuffer {
        guard count >= 0, let slice = unread.readSlice(length: count) else {
            throw WireError(.truncated, "\(count) bytes expected, \(unread.readableBytes) left")
        }
        return slice
    }

    /// Reads a 32-bit length and that many bytes as a slice, which shares memory with the source.
    ///
    /// - Parameter limit: the highest length that is accepted; the error names it.
    @inlinable
    public mutating func block(limit: Int) throws(WireError) -> ByteBuffer {
        let length = Int(try integer(as: UInt32.self))
        guard length <= limit else { throw WireError(.limit, "\(length) bytes, the limit is \(limit)") }
        return try slice(length)
    }

    /// Reads a 32-bit length and copies that many bytes. For short blocks a copy costs less than a slice.
    ///
    /// - Parameter limit: the highest length that is accepted; the error names it.
    public mutating func bytes(limit: Int) throws(WireError) -> [UInt8] {
        let length = Int(try integer(as: UInt32.self))
        guard length <= limit else { throw WireError(.limit, "\(length) bytes, the limit is \(limit)") }
        guard let bytes = unread.readBytes(length: length) else {
            throw WireError(.truncated, "\(length) bytes expected, \(unread.readableBytes) left")
        }
        return bytes
    }

    /// Reads a 16-bit length and that many bytes of UTF-8.
    public mutating func string(limit: Int = Limits.nameBytes) throws(WireError) -> String {
        let length = Int(try integer(as: UInt16.self))
        guard length <= limit else { throw WireError(.limit, "a text of \(length) bytes, the limit is \(limit)") }
        return try Self.text(in: try slice(length))
    }

    /// Reads a 32-bit length and that many bytes of UTF-8, as `ByteBuffer.writeWholeText` writes them.
    public mutating func wholeText() throws(WireError) -> String { try Self.text(in: try block(limit: .max)) }

    private static func text(in bytes: ByteBuffer) throws(WireError) -> String {
        guard let text = bytes.withUnsafeReadableBytes({ String(checkingUTF8: $0) }) else {
            throw WireError(.malformed, "a text is not UTF-8")
        }
        return text
    }

    /// Reads the 16 bytes of an identity.
    @inlinable
    public mutating func identifier<Identifier: UniqueIdentifier>(
        as type: Identifier.Type = Identifier.self
    ) throws(WireError) -> Identifier {
        guard unread.readableBytes >= 16 else { throw Self.truncated(16, left: unread.readableBytes) }
        return Identifier(high: try integer(), low: try integer())
    }

    /// Reads an identity; sixteen zero bytes are `nil`.
    public mutating func optionalIdentifier<Identifier: UniqueIdentifier>(
        as type: Identifier.Type = Identifier.self
    ) throws(WireError) -> Identifier? {
        let identifier: Identifier = try self.identifier()
        return identifier == .none ? nil : identifier
    }

    /// Reads an index; one above `Limits.position` is refused.
    public mutating func index() throws(WireError) -> LogIndex { LogIndex(try position(as: "index")) }

    /// Reads a term; one above `Limits.position` is refused.
    public mutating func term() throws(WireError) -> Term { Term(try position(as: "term")) }

    /// Reads the flag that stands before fields which a later version has added to a message.
    ///
    /// - Returns: whether the added fields follow. A sender of an older version ends the message before the flag.
    ///   Anything there but a 1 is skipped.
    mutating func hasAddedFields() -> Bool {
        var rest = self
        guard (try? rest.bool()) == true else { return false }
        self = rest
        return true
    }

    /// Reads one byte that stands for a case of an enumeration.
    ///
    /// - Parameter kind: what the cases are, for the error.
    mutating func choice<Choice: RawRepresentable<UInt8>>(_ kind: String) throws(WireError) -> Choice {
        let number: UInt8 = try integer()
        guard let choice = Choice(rawValue: number) else { throw WireError(.malformed, "unknown \(kind): \(number)") }
        return choice
    }

    /// Reads a number that only ever rises; one above `Limits.position` is refused.
    ///
    /// - Parameter kind: what the number counts, for the error.
    @inline(__always)
    mutating func position(as kind: StaticString) throws(WireError) -> UInt64 {
        try Self.position(try integer(), as: kind)
    }

    @inline(__always)
    static func position(_ number: UInt64, as kind: StaticString) throws(WireError) -> UInt64 {
        guard number <= Limits.position else { throw Self.beyondLimit(kind, number) }
        return number
    }

    @inline(never)
    private static func beyondLimit(_ kind: StaticString, _ number: UInt64) -> WireError {
        WireError(.limit, "\(kind) \(number), the limit is \(Limits.position)")
    }

    /// Reads the name of a node and checks it against the rule for names.
    public mutating func nodeName() throws(WireError) -> NodeName {
        let text = try string()
        do { return try NodeName(text) } catch { throw WireError(.malformed, error.description) }
    }

    /// Reads the name of a node and checks it against the rule for names; an empty text is `nil`.
    public mutating func optionalNodeName() throws(WireError) -> NodeName? {
        let text = try string()
        if text.isEmpty { return nil }
        do { return try NodeName(text) } catch { throw WireError(.malformed, error.description) }
    }

    /// Reads the name of a cluster and checks it against the rule for names.
    public mutating func clusterName() throws(WireError) -> ClusterName {
        let text = try string()
        if let catalogue = ClusterName(catalogue: text) { return catalogue }
        do { return try ClusterName(text) } catch { throw WireError(.malformed, error.description) }
    }

    /// Reads the name of a server and that of its node, and checks both against the rule for names.
    public mutating func serverID() throws(WireError) -> ServerID {
        let name = try string()
        let node = try nodeName()
        if let catalogue = ClusterName(catalogue: name) { return ServerID(cluster: catalogue, node: node) }
        do { return try ServerID(name: name, node: node) } catch { throw WireError(.malformed, error.description) }
    }

    /// Reads a host and a port.
    public mutating func address() throws(WireError) -> NodeAddress {
        NodeAddress(host: try string(), port: try integer())
    }

    /// Reads a 32-bit count and that many elements.
    ///
    /// No memory is reserved for the count, so a false one costs nothing: reading fails when the bytes run out.
    @inlinable
    public mutating func list<Element>(
        limit: Int, _ element: (inout WireReader) throws(WireError) -> Element
    ) throws(WireError) -> [Element] {
        let count = Int(try integer(as: UInt32.self))
        guard count <= limit else { throw Self.longList(count, limit: limit) }
        var elements: [Element] = []
        for _ in 0..<count { elements.append(try element(&self)) }
        return elements
    }

    @usableFromInline @inline(never)
    static func longList(_ count: Int, limit: Int) -> WireError {
        WireError(.limit, "a list of \(count) elements, the limit is \(limit)")
    }

    /// Reads a list of values.
    package mutating func values<Value: WireCodable>(limit: Int) throws(WireError) -> [Value] {
        try list(limit: limit) { (reader) throws(WireError) -> Value in try Value(from: &reader) }
    }

    /// Reads a list of identities.
    mutating func identifiers<Identifier: UniqueIdentifier>(limit: Int) throws(WireError) -> [Identifier] {
        try list(limit: limit) { (reader) throws(WireError) -> Identifier in try reader.identifier() }
    }
}
