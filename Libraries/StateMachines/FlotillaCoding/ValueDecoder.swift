import FlotillaWire

/// The `Decoder` that is passed to a type's `init(from:)` to decode one CBOR value.
struct ValueDecoder: Decoder {
    let source: ValueSource
    /// The byte offset of the value in `source`.
    let start: Int

    var codingPath: [any CodingKey] { source.codingPath(to: start) }
    var userInfo: [CodingUserInfoKey: Any] { [:] }

    func container<Key: CodingKey>(keyedBy type: Key.Type) throws -> KeyedDecodingContainer<Key> {
        let head = try DecodedMap.Head(in: source, at: start)
        return try ThreadSpares.use { try $0.container(keyedBy: type, for: head, in: source) }
    }

    func unkeyedContainer() throws -> any UnkeyedDecodingContainer { try ListDecoder(source, at: start) }

    func singleValueContainer() -> any SingleValueDecodingContainer { SingleValueDecoder(source: source, start: start) }
}

/// The keyed decoding container for a CBOR map. One generic `decode` method covers all value types, and the compiler
/// specialises the method for each primitive type.
struct FieldsDecoder<Key: CodingKey>: KeyedDecodingContainerProtocol {
    let map: DecodedMap

    @inline(never)
    static func container(of map: DecodedMap) -> KeyedDecodingContainer<Key> { KeyedDecodingContainer(Self(map: map)) }

    var codingPath: [any CodingKey] { map.withSource { $0.codingPath(to: map.start) } }
    var allKeys: [Key] { map.keys() }

    func contains(_ key: Key) -> Bool { find(key) != nil }

    func decodeNil(forKey key: Key) throws -> Bool { try map.withSource { $0.isNull(at: try place(of: key)) } }

    @inline(__always)
    func decode<Value: Decodable>(_ type: Value.Type, forKey key: Key) throws -> Value {
        let place = try place(of: key)
        return try map.withSource { try $0.value(type, at: place) }
    }

    /// Decodes an optional field. For a field of type `T??`, an absent field is decoded as `nil` and a null as
    /// `.some(nil)`, except by `DecodingRules.unchecked`.
    func decodeIfPresent<Value: Decodable>(_ type: Value.Type, forKey key: Key) throws -> Value? {
        guard let place = find(key) else { return nil }
        return try map.withSource { source in
            if source.isNull(at: place), source.rules == .unchecked || !(type is any AnyOptional.Type) { return nil }
            return try source.value(type, at: place)
        }
    }

    func nestedContainer<Inner: CodingKey>(
        keyedBy type: Inner.Type, forKey key: Key
    ) throws -> KeyedDecodingContainer<Inner> {
        let place = try place(of: key)
        return try map.withSource { try ValueDecoder(source: $0, start: place).container(keyedBy: type) }
    }

    func nestedUnkeyedContainer(forKey key: Key) throws -> any UnkeyedDecodingContainer {
        try superDecoder(forKey: key).unkeyedContainer()
    }

    func superDecoder() throws -> any Decoder {
        try map.withSource { source in
            guard let place = map.value(of: "super") else {
                throw source.error("no field 'super'", at: map.start) { .keyNotFound(PathKey.field("super"), $0) }
            }
            return ValueDecoder(source: source, start: place)
        }
    }

    func superDecoder(forKey key: Key) throws -> any Decoder {
        try map.withSource { ValueDecoder(source: $0, start: try place(of: key)) }
    }

    @inline(__always)
    private func find(_ key: Key) -> Int? {
        if let place = map.value(of: key.stringValue) { return place }
        map.noteAbsence(of: key.stringValue, keyedBy: Key.self)
        return nil
    }

    private func place(of key: Key) throws -> Int {
        guard let place = find(key) else { throw missing(key) }
        return place
    }

    @inline(never)
    private func missing(_ key: Key) -> any Error {
        let place = ErrorPlace(position: map.start)
        return DecodingError.keyNotFound(
            key, .init(codingPath: codingPath, debugDescription: "no such field", underlyingError: place))
    }
}

private protocol AnyOptional {}
extension Optional: AnyOptional {}

/// The single-value decoding container for the CBOR item at offset `start`.
struct SingleValueDecoder: SingleValueDecodingContainer {
    let source: ValueSource
    let start: Int

    var codingPath: [any CodingKey] { source.codingPath(to: start) }
    func decodeNil() -> Bool { source.isNull(at: start) }
    func decode<Value: Decodable>(_ type: Value.Type) throws -> Value { try source.value(type, at: start) }
}
