/// The unkeyed decoding container for a CBOR array, or for a byte string, whose elements are decoded as `UInt8`.
struct ListDecoder: UnkeyedDecodingContainer {
    private let source: ValueSource
    private let total: Int
    private let isOfBytes: Bool
    /// The byte offset of the next element.
    private var position: Int
    private(set) var currentIndex = 0

    init(_ source: ValueSource, at start: Int) throws {
        self.source = source
        position = start
        let (kind, number) = try source.head(&position)
        guard kind == .list || kind == .bytes else { throw source.mismatch(expected: "a list", at: start) }
        total = Int(number)
        isOfBytes = kind == .bytes
    }

    var codingPath: [any CodingKey] { [] }
    var count: Int? { total }
    var isAtEnd: Bool { currentIndex >= total }

    mutating func decodeNil() throws -> Bool {
        guard !isAtEnd, !isOfBytes, source.isNull(at: position) else { return false }
        leave(for: position + 1)
        return true
    }

    /// Decodes the next element. Does not advance if decoding fails, so that the caller can retry with another type.
    mutating func decode<Value: Decodable>(_ type: Value.Type) throws -> Value {
        let end = try endOfNext()
        let value = isOfBytes ? try byte(as: type) : try source.value(type, at: position)
        leave(for: end)
        return value
    }

    mutating func nestedContainer<Inner: CodingKey>(
        keyedBy type: Inner.Type
    ) throws -> KeyedDecodingContainer<Inner> { try superDecoder().container(keyedBy: type) }

    mutating func nestedUnkeyedContainer() throws -> any UnkeyedDecodingContainer {
        try superDecoder().unkeyedContainer()
    }

    mutating func superDecoder() throws -> any Decoder {
        guard !isOfBytes else { throw source.mismatch("expected a value, found a byte") }
        let end = try endOfNext()
        defer { leave(for: end) }
        return ValueDecoder(source: source, start: position)
    }

    private func endOfNext() throws -> Int {
        guard !isAtEnd else { throw source.mismatch("the list has \(total) values, and no more") }
        return isOfBytes ? position + 1 : try source.end(of: position)
    }

    private mutating func leave(for next: Int) {
        if !isOfBytes { source.mark(position) }
        position = next
        currentIndex += 1
    }

    private func byte<Value>(as type: Value.Type) throws -> Value {
        guard type == UInt8.self, position < source.bytes.count else {
            throw source.mismatch("expected \(type), found a byte")
        }
        return same(source.bytes[position])
    }
}
