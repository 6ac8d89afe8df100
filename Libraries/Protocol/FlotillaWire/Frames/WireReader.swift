import NIOCore

/// A cursor that decodes little-endian fields from a buffer.
///
/// Each method advances the reader past the field that it reads. The reader validates every length, and throws a
/// ``WireError`` with the code `truncated` if too few bytes remain. A method that throws may have consumed part of its
/// field.
///
/// The reader does not treat unread bytes at the end of a message as an error, because a newer version may have added
/// fields there.
public struct WireReader: Sendable {
    @usableFromInline var unread: ByteBuffer
    package var rules = DecodingRules.current
    package var unknownFields = UnknownFields.skipped

    /// How a `FlotillaCodable` type handles encoded fields that the type does not declare.
    package enum UnknownFields: Sendable {
        case skipped
        case refused
        /// The fields are skipped, and are reported if a state is being restored.
        case reported
    }

    /// Creates a reader for the readable bytes of `buffer`. Reading does not change the caller's buffer.
    @inlinable
    public init(_ buffer: ByteBuffer) { unread = buffer }

    /// Creates a reader for a command from the Raft log.
    @usableFromInline
    package init(command: ByteBuffer, rules: DecodingRules) {
        unread = command
        self.rules = rules
    }

    /// Creates a reader for a query. Unknown fields are rejected, because an answer that ignores part of its query
    /// would be wrong.
    @usableFromInline
    package init(query: ByteBuffer) {
        unread = query
        unknownFields = .refused
    }

    /// The unread bytes. Accessing this property does not advance the reader.
    @inlinable
    public var rest: ByteBuffer { unread }

    /// The number of unread bytes.
    @inlinable
    public var remaining: Int { unread.readableBytes }

    /// Calls `body` with the unread bytes, without retaining their storage or advancing the reader.
    @inlinable @inline(__always)
    package func withUnreadBytes<Outcome, Failure>(
        _ body: (UnsafeRawBufferPointer) throws(Failure) -> Outcome
    ) throws(Failure) -> Outcome {
        try unread.withUnsafeReadableBytes(body)
    }

    /// Advances the reader by `count` bytes.
    @inlinable
    package mutating func skip(_ count: Int) throws(WireError) {
        guard count <= remaining else { throw Self.truncated(count, left: remaining) }
        unread.moveReaderIndex(forwardBy: count)
    }

    /// Reads a little-endian integer, as written by `ByteBuffer.writeLittle(_:)`.
    @inlinable @inline(__always)
    public mutating func integer<Number: FixedWidthInteger>(
        as type: Number.Type = Number.self
    ) throws(WireError) -> Number {
        // Every field of every message is read here, so access the storage once. `readInteger` needs several accesses.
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

    /// Reads a Boolean, as written by `ByteBuffer.writeBool(_:)`.
    ///
    /// - Throws: ``WireError`` if the byte is missing, or is neither 0 nor 1.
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

    /// Reads a 32-bit length followed by that many bytes, as written by `ByteBuffer.writeBlock(_:)`.
    ///
    /// - Parameter limit: the maximum length in bytes.
    /// - Returns: a slice that shares memory with the source buffer, and so keeps that buffer's storage allocated.
    /// - Throws: ``WireError`` if the block is incomplete or longer than `limit`.
    @inlinable
    public mutating func block(limit: Int) throws(WireError) -> ByteBuffer {
        let length = Int(try integer(as: UInt32.self))
        guard length <= limit else { throw WireError(.limit, "\(length) bytes, the limit is \(limit)") }
        return try slice(length)
    }

    /// Reads a 32-bit length, and copies that many bytes into an array.
    ///
    /// The encoding is the same as for ``block(limit:)``. For short blocks, a copy is cheaper than a slice.
    ///
    /// - Parameter limit: the maximum length in bytes.
    /// - Throws: ``WireError`` if the block is incomplete or longer than `limit`.
    public mutating func bytes(limit: Int) throws(WireError) -> [UInt8] {
        let length = Int(try integer(as: UInt32.self))
        guard length <= limit else { throw WireError(.limit, "\(length) bytes, the limit is \(limit)") }
        guard let bytes = unread.readBytes(length: length) else {
            throw WireError(.truncated, "\(length) bytes expected, \(unread.readableBytes) left")
        }
        return bytes
    }

    /// Reads a string with a 16-bit length, as written by `ByteBuffer.writeText(_:limit:)`.
    ///
    /// - Parameter limit: the maximum length in bytes, 255 by default.
    /// - Throws: ``WireError`` if the string is incomplete, longer than `limit`, or not valid UTF-8.
    public mutating func string(limit: Int = Limits.nameBytes) throws(WireError) -> String {
        let length = Int(try integer(as: UInt16.self))
        guard length <= limit else { throw WireError(.limit, "a text of \(length) bytes, the limit is \(limit)") }
        return try Self.text(in: try slice(length))
    }

    /// Reads a string with a 32-bit length, as written by `ByteBuffer.writeWholeText(_:)`.
    ///
    /// - Throws: ``WireError`` if the string is incomplete or not valid UTF-8.
    public mutating func wholeText() throws(WireError) -> String { try Self.text(in: try block(limit: .max)) }

    private static func text(in bytes: ByteBuffer) throws(WireError) -> String {
        guard let text = bytes.withUnsafeReadableBytes({ String(checkingUTF8: $0) }) else {
            throw WireError(.malformed, "a text is not UTF-8")
        }
        return text
    }

    /// Reads a 16-byte node ID, cluster ID or member ID, as written by `ByteBuffer.writeIdentifier(_:)`.
    @inlinable
    public mutating func identifier<Identifier: UniqueIdentifier>(
        as type: Identifier.Type = Identifier.self
    ) throws(WireError) -> Identifier {
        guard unread.readableBytes >= 16 else { throw Self.truncated(16, left: unread.readableBytes) }
        return Identifier(high: try integer(), low: try integer())
    }

    /// Reads a 16-byte ID, and returns `nil` if all bytes are zero.
    public mutating func optionalIdentifier<Identifier: UniqueIdentifier>(
        as type: Identifier.Type = Identifier.self
    ) throws(WireError) -> Identifier? {
        let identifier: Identifier = try self.identifier()
        return identifier == .none ? nil : identifier
    }

    /// Reads a 64-bit log index, and throws if the index exceeds ``Limits/position``.
    public mutating func index() throws(WireError) -> LogIndex { LogIndex(try position(as: "index")) }

    /// Reads a 64-bit term, and throws if the term exceeds ``Limits/position``.
    public mutating func term() throws(WireError) -> Term { Term(try position(as: "term")) }

    /// Consumes the flag that precedes optional fields at the end of a message.
    ///
    /// - Returns: whether the fields follow. Without them, the message ends before the flag. A byte other than 1 is left
    ///   unread, because the byte may be a `FieldTag`.
    mutating func hasAddedFields() -> Bool {
        var rest = self
        guard (try? rest.bool()) == true else { return false }
        self = rest
        return true
    }

    /// Consumes the flag that precedes added fields that every supported sender includes.
    mutating func expectAddedFields() throws(WireError) {
        guard try bool() else { throw WireError(.malformed, "the message lacks required fields") }
    }

    /// Reads one byte as the raw value of an enumeration.
    ///
    /// - Parameter kind: a description of the enumeration, for the error message.
    mutating func choice<Choice: RawRepresentable<UInt8>>(_ kind: String) throws(WireError) -> Choice {
        let number: UInt8 = try integer()
        guard let choice = Choice(rawValue: number) else { throw WireError(.malformed, "unknown \(kind): \(number)") }
        return choice
    }

    /// Reads a 64-bit counter, and throws if the counter exceeds `Limits.position`.
    ///
    /// - Parameter kind: a description of the counter, for the error message.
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

    /// Reads a string with a 16-bit length as a node name, and throws if the name is invalid.
    public mutating func nodeName() throws(WireError) -> NodeName {
        let text = try string()
        do { return try NodeName(text) } catch { throw WireError(.malformed, error.description) }
    }

    /// Reads a node name like ``nodeName()``, but returns `nil` for an empty string.
    public mutating func optionalNodeName() throws(WireError) -> NodeName? {
        let text = try string()
        if text.isEmpty { return nil }
        do { return try NodeName(text) } catch { throw WireError(.malformed, error.description) }
    }

    /// Reads a string with a 16-bit length as a cluster name, and throws if the name is invalid.
    ///
    /// The reserved name of the fleet's internal catalogue is also accepted.
    public mutating func clusterName() throws(WireError) -> ClusterName {
        let text = try string()
        if let catalogue = ClusterName(catalogue: text) { return catalogue }
        do { return try ClusterName(text) } catch { throw WireError(.malformed, error.description) }
    }

    /// Reads a member's full name, as written by `ByteBuffer.writeServerID(_:)`, and throws if the name is invalid.
    public mutating func serverID() throws(WireError) -> ServerID {
        let name = try string()
        let node = try nodeName()
        if let catalogue = ClusterName(catalogue: name) { return ServerID(cluster: catalogue, node: node) }
        do { return try ServerID(name: name, node: node) } catch { throw WireError(.malformed, error.description) }
    }

    /// Reads a host and a port, as written by `ByteBuffer.writeAddress(_:)`.
    public mutating func address() throws(WireError) -> NodeAddress {
        NodeAddress(host: try string(), port: try integer())
    }

    /// Reads a 32-bit count followed by that many elements, as written by `ByteBuffer.writeList(_:_:)`.
    ///
    /// The method does not reserve memory in advance. A false count therefore causes no large allocation, and reading
    /// fails when the input ends.
    ///
    /// - Parameters:
    ///   - limit: the maximum number of elements.
    ///   - element: reads one element.
    /// - Throws: ``WireError`` if the count is incomplete or exceeds `limit`, or if `element` throws.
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

    /// Reads a list of IDs.
    mutating func identifiers<Identifier: UniqueIdentifier>(limit: Int) throws(WireError) -> [Identifier] {
        try list(limit: limit) { (reader) throws(WireError) -> Identifier in try reader.identifier() }
    }
}
