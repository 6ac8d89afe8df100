/// The `Encoder` that is passed to a type's `encode(to:)` to encode one value as CBOR.
struct ValueEncoder: Encoder {
    let writer: ValueWriter
    /// The index in `writer.containers` of the container that receives the value.
    let place: Int
    /// The number of containers that enclose the value.
    let depth: Int

    var codingPath: [any CodingKey] { writer.codingPath(of: place) }
    var userInfo: [CodingUserInfoKey: Any] { [:] }

    func container<Key: CodingKey>(keyedBy type: Key.Type) -> KeyedEncodingContainer<Key> {
        writer.begin(.map, at: place, depth: depth)
        return ThreadSpares.use { $0.container(keyedBy: type, at: place, depth: depth + 1, in: writer) }
    }

    func unkeyedContainer() -> any UnkeyedEncodingContainer {
        writer.beginList(at: place, depth: depth)
        return ListEncoder(writer: writer, place: place, depth: depth + 1)
    }

    func singleValueContainer() -> any SingleValueEncodingContainer {
        SingleValueEncoder(writer: writer, place: place, depth: depth)
    }
}

/// The keyed encoding container, which writes a CBOR map. One generic `encode` method covers all value types, and the
/// compiler specialises the method for each primitive type.
struct FieldsEncoder<Key: CodingKey>: KeyedEncodingContainerProtocol {
    let map: EncodedMap

    @inline(never)
    static func container(of map: EncodedMap) -> KeyedEncodingContainer<Key> { KeyedEncodingContainer(Self(map: map)) }

    var codingPath: [any CodingKey] { map.withWriter { $0.codingPath(of: map.place) } }

    @inline(__always)
    mutating func encode<Value: Encodable>(_ value: Value, forKey key: Key) throws {
        try map.withWriter { writer in
            let start = writer.append(name: key.stringValue)
            try writer.append(value, depth: map.depth, at: OpenContainer.Slot(outer: map.place, position: start))
            writer.close(from: start, in: map.place)
        }
    }

    mutating func encodeNil(forKey key: Key) {
        map.withWriter { writer in
            let start = writer.append(name: key.stringValue)
            writer.bytes.append(ItemKind.null)
            writer.close(from: start, in: map.place)
        }
    }

    mutating func nestedContainer<Inner: CodingKey>(
        keyedBy type: Inner.Type, forKey key: Key
    ) -> KeyedEncodingContainer<Inner> { nested(.map, key).container(keyedBy: type) }

    mutating func nestedUnkeyedContainer(forKey key: Key) -> any UnkeyedEncodingContainer {
        nested(.list, key).unkeyedContainer()
    }

    mutating func superEncoder() -> any Encoder { inner("super") }

    mutating func superEncoder(forKey key: Key) -> any Encoder { inner(key.stringValue) }

    @inline(__always)
    private func nested(_ kind: OpenContainer.Kind, _ key: Key) -> ValueEncoder {
        map.withWriter {
            ValueEncoder(writer: $0, place: $0.place(of: kind, named: key.stringValue, in: map.place), depth: map.depth)
        }
    }

    private func inner(_ name: String) -> ValueEncoder {
        map.withWriter { writer in
            let place = writer.makePlace(from: writer.append(name: name), in: map.place)
            return ValueEncoder(writer: writer, place: place, depth: map.depth)
        }
    }
}

/// The unkeyed encoding container, which writes a CBOR array or byte string.
struct ListEncoder: UnkeyedEncodingContainer {
    let writer: ValueWriter
    let place: Int
    /// The nesting depth of the list's elements.
    let depth: Int

    var codingPath: [any CodingKey] { writer.codingPath(of: place) }
    var count: Int { writer.containers[place].count }

    mutating func encode<Value: Encodable>(_ value: Value) throws {
        let start = writer.bytes.count
        try writer.append(value, depth: depth, at: OpenContainer.Slot(outer: place, position: count))
        writer.close(from: start, in: place)
    }

    /// Appends a sequence of raw bytes in one step. `Data`, for example, encodes itself through this method.
    mutating func encode<Bytes: Sequence>(contentsOf bytes: Bytes) throws where Bytes.Element == UInt8 {
        writer.append(raw: bytes, to: place)
    }

    mutating func encodeNil() {
        let start = writer.bytes.count
        writer.bytes.append(ItemKind.null)
        writer.close(from: start, in: place)
    }

    mutating func nestedContainer<Inner: CodingKey>(keyedBy type: Inner.Type) -> KeyedEncodingContainer<Inner> {
        inner.container(keyedBy: type)
    }

    mutating func nestedUnkeyedContainer() -> any UnkeyedEncodingContainer { inner.unkeyedContainer() }

    mutating func superEncoder() -> any Encoder { inner }

    private var inner: ValueEncoder {
        let start = writer.bytes.count
        return ValueEncoder(writer: writer, place: writer.makePlace(from: start, in: place), depth: depth)
    }
}

/// The single-value encoding container, which writes one value without an enclosing map or array.
struct SingleValueEncoder: SingleValueEncodingContainer {
    let writer: ValueWriter
    let place: Int
    let depth: Int

    var codingPath: [any CodingKey] { writer.codingPath(of: place) }

    mutating func encode<Value: Encodable>(_ value: Value) throws {
        let start = writer.bytes.count
        try writer.append(value, depth: depth, at: OpenContainer.Slot(outer: place, position: 0))
        writer.closeValue(from: start, in: place)
    }

    mutating func encodeNil() {
        let start = writer.bytes.count
        writer.bytes.append(ItemKind.null)
        writer.closeValue(from: start, in: place)
    }
}
