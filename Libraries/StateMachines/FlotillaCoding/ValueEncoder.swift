/// What a type writes itself to.
struct ValueEncoder: Encoder {
    let writer: ValueWriter
    /// Where its value is to be.
    let place: Int
    /// How many containers there are around it.
    let depth: Int

    /// Nobody is told where it is: that would cost more than the value.
    var codingPath: [any CodingKey] { [] }
    var userInfo: [CodingUserInfoKey: Any] { [:] }

    func container<Key: CodingKey>(keyedBy type: Key.Type) -> KeyedEncodingContainer<Key> {
        writer.begin(.map, at: place, depth: depth)
        return KeyedEncodingContainer(FieldsEncoder<Key>(writer: writer, place: place, depth: depth + 1))
    }

    func unkeyedContainer() -> any UnkeyedEncodingContainer {
        writer.beginList(at: place, depth: depth)
        return ListEncoder(writer: writer, place: place, depth: depth + 1)
    }

    func singleValueContainer() -> any SingleValueEncodingContainer {
        SingleValueEncoder(writer: writer, place: place, depth: depth)
    }
}

/// Takes the fields of a type. One method serves for all types of values: the compiler makes one of it for each that is known.
struct FieldsEncoder<Key: CodingKey>: KeyedEncodingContainerProtocol {
    let writer: ValueWriter
    let place: Int
    /// How many containers there are around its values.
    let depth: Int

    var codingPath: [any CodingKey] { [] }

    @inline(__always)
    mutating func encode<Value: Encodable>(_ value: Value, forKey key: Key) throws {
        let start = begin(key)
        do { try writer.append(value, depth: depth) } catch { throw writer.addingPlace(to: error, key: key, in: place) }
        writer.close(from: start, in: place)
    }

    mutating func encodeNil(forKey key: Key) {
        let start = begin(key)
        writer.bytes.append(ItemKind.null)
        writer.close(from: start, in: place)
    }

    mutating func nestedContainer<Inner: CodingKey>(
        keyedBy type: Inner.Type, forKey key: Key
    ) -> KeyedEncodingContainer<Inner> { inner(key.stringValue).container(keyedBy: type) }

    mutating func nestedUnkeyedContainer(forKey key: Key) -> any UnkeyedEncodingContainer {
        inner(key.stringValue).unkeyedContainer()
    }

    mutating func superEncoder() -> any Encoder { inner("super") }

    mutating func superEncoder(forKey key: Key) -> any Encoder { inner(key.stringValue) }

    private func begin(_ key: Key) -> Int {
        let start = writer.bytes.count
        writer.append(text: key.stringValue)
        return start
    }

    private func inner(_ name: String) -> ValueEncoder {
        let start = writer.bytes.count
        writer.append(text: name)
        return ValueEncoder(writer: writer, place: writer.makePlace(from: start, in: place), depth: depth)
    }
}

/// Takes the values of a list.
struct ListEncoder: UnkeyedEncodingContainer {
    let writer: ValueWriter
    let place: Int
    /// How many containers there are around its values.
    let depth: Int

    var codingPath: [any CodingKey] { [] }
    var count: Int { writer.containers[place].count }

    mutating func encode<Value: Encodable>(_ value: Value) throws {
        let start = writer.bytes.count
        do { try writer.append(value, depth: depth) } catch { throw writer.addingPlace(to: error, key: nil, in: place) }
        writer.close(from: start, in: place)
    }

    /// `Data` comes so, among others.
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

/// Takes one value in the place of a type.
struct SingleValueEncoder: SingleValueEncodingContainer {
    let writer: ValueWriter
    let place: Int
    let depth: Int

    var codingPath: [any CodingKey] { [] }

    mutating func encode<Value: Encodable>(_ value: Value) throws {
        let start = writer.bytes.count
        try writer.append(value, depth: depth)
        writer.closeValue(from: start, in: place)
    }

    mutating func encodeNil() {
        let start = writer.bytes.count
        writer.bytes.append(ItemKind.null)
        writer.closeValue(from: start, in: place)
    }
}
