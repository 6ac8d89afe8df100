/// The unkeyed decoding container for a CBOR array, or for a byte string, whose elements are decoded as integers.
///
/// A call that fails does not advance, so that the caller can retry with another type.
struct ListDecoder: UnkeyedDecodingContainer {
    private let source: ValueSource
    private let start: Int
    private let total: Int
    private let isOfBytes: Bool
    /// The byte offset of the next element.
    private var position: Int
    private(set) var currentIndex = 0

    init(_ source: ValueSource, at start: Int) throws {
        (self.source, self.start, position) = (source, start, start)
        let (kind, number) = try source.head(&position)
        guard kind == .list || kind == .bytes else { throw source.mismatch([Any].self, .list, at: start) }
        total = Int(number)
        isOfBytes = kind == .bytes
    }

    var codingPath: [any CodingKey] { source.codingPath(to: start) }
    var count: Int? { total }
    var isAtEnd: Bool { currentIndex >= total }

    mutating func decodeNil() throws -> Bool {
        if isAtEnd, source.followsContract() { throw noMore(Any?.self) }
        guard !isAtEnd, !isOfBytes, source.isNull(at: position) else { return false }
        leave(for: position + 1)
        return true
    }

    mutating func decode<Value: Decodable>(_ type: Value.Type) throws -> Value {
        guard !isAtEnd else { throw noMore(type) }
        let value = isOfBytes ? try byte(as: type) : try source.value(type, at: position)
        leave(for: isOfBytes ? position + 1 : try source.end(of: position))
        return value
    }

    mutating func nestedContainer<Inner: CodingKey>(
        keyedBy type: Inner.Type
    ) throws -> KeyedDecodingContainer<Inner> { try nested { try $0.container(keyedBy: type) } }

    mutating func nestedUnkeyedContainer() throws -> any UnkeyedDecodingContainer {
        try nested { try $0.unkeyedContainer() }
    }

    mutating func superDecoder() throws -> any Decoder { try nested { $0 } }

    private mutating func nested<Container>(_ open: (ValueDecoder) throws -> Container) throws -> Container {
        guard !isAtEnd else { throw noMore(Container.self) }
        if isOfBytes {
            let container = try open(try decoderOfByte(as: Container.self))
            leave(for: position + 1)
            return container
        }
        let end = try source.end(of: position)
        do {
            let container = try open(ValueDecoder(source: source, start: position))
            leave(for: end)
            return container
        } catch {
            if !source.followsContract() { leave(for: end) }
            throw error
        }
    }

    private mutating func leave(for next: Int) {
        if !isOfBytes { source.mark(position) }
        position = next
        currentIndex += 1
    }

    private func byte<Value: Decodable>(as type: Value.Type) throws -> Value {
        guard position < source.bytes.count else { throw noMore(type) }
        if type == UInt8.self { return same(source.bytes[position]) }
        return try decoderOfByte(as: type).source.value(type, at: 0)
    }

    /// Returns a decoder that presents the next byte as an integer in a list.
    @inline(never)
    private func decoderOfByte(as type: any Any.Type) throws -> ValueDecoder {
        guard position < source.bytes.count else { throw noMore(type) }
        guard source.followsContract() else { throw source.corruption("expected \(type), found a byte", at: start) }
        let inner = source.source(of: source.bytes[position], element: currentIndex, ofBytesAt: start)
        return ValueDecoder(source: inner, start: 0)
    }

    @inline(never)
    private func noMore(_ type: any Any.Type) -> any Error {
        source.error("the list has \(total) values, and no more", at: start) { .valueNotFound(type, $0) }
    }
}
