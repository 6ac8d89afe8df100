import FlotillaMachine

/// The CBOR map that a keyed decoding container decodes, with the byte offsets of its fields for looking them up by
/// name. A reused container moves from one map to the next.
final class DecodedMap {
    /// The location and size of an encoded map.
    struct Head {
        let start: Int
        let firstField: Int
        let count: Int

        init(in source: ValueSource, at start: Int) throws {
            var position = start
            let (kind, number) = try source.head(&position)
            guard kind == .map else { throw source.mismatch([String: Any].self, .map, at: start) }
            (self.start, firstField, count) = (start, position, Int(number))
        }
    }

    private var source: ValueSource
    /// The byte offset of the map.
    private(set) var start = 0
    /// The byte offset of each field.
    private var places = ScratchList<Int>()
    /// The index after the field that was found last. The next search starts here, because fields are often requested
    /// in order.
    private var next = 0
    private var cases = KnownCases()
    /// Whether the map belongs to a spare container. Other maps would never use their `cases`.
    private var hasMoved = false

    init(_ head: Head, in source: ValueSource) throws {
        self.source = source
        try findFields(of: head, in: source)
    }

    func move(to head: Head, in source: ValueSource) throws {
        if self.source !== source { self.source = source }
        hasMoved = true
        try findFields(of: head, in: source)
    }

    @inline(__always)
    private func findFields(of head: Head, in source: ValueSource) throws {
        (start, next) = (head.start, 0)
        places.remove(from: 0)
        var position = head.firstField
        for index in 0..<head.count {
            places.append(position)
            // Do not scan the last field, which may be long, because its end offset is not needed.
            if index < head.count - 1 { position = try source.end(of: try source.end(of: position)) }
        }
    }

    /// Calls `body` with the source. A map moves only while it is unused, so `body` needs no reference counting.
    @inline(__always)
    func withSource<Outcome>(_ body: (ValueSource) throws -> Outcome) rethrows -> Outcome {
        try Unmanaged.passUnretained(source)._withUnsafeGuaranteedRef(body)
    }

    /// Returns the offset of the value of the field `name`, or `nil` if there is no such field. Marks the field as
    /// read, so that it is not reported as unknown.
    func value(of name: consuming String) -> Int? {
        name.withUTF8 { name in
            withSource { source in
                guard let index = index(of: name, in: source) else { return nil }
                next = index + 1
                source.mark(places[index])
                return places[index] + Self.headBytes(ofName: name.count) + name.count
            }
        }
    }

    /// Records that a type has looked for an absent field, if a snapshot is being restored.
    @inline(never)
    func noteAbsence(of name: String, keyedBy keys: any Any.Type) {
        guard source.countsUnread, let lost = LostFields.current else { return }
        let names = places.values.lazy.map { [source] in String(decoding: source.name(at: $0), as: UTF8.self) }
        lost.add(absent: name, among: names, keyedBy: keys)
    }

    /// Returns the keys of the map in encoded order, omitting names that are not a valid `Key`. `Key` must be the same
    /// type in every call.
    func keys<Key: CodingKey>() -> [Key] {
        guard hasMoved, places.count == 1 else { return findKeys() }
        let name = withSource { $0.name(at: places[0]) }
        if let known: [Key] = cases.keys(named: name) { return known }
        let keys: [Key] = findKeys()
        cases.add(keys, named: name)
        return keys
    }

    @inline(never)
    private func findKeys<Key: CodingKey>() -> [Key] {
        // Allocate the full capacity first, because growing an array of a generic type looks up type metadata several
        // times.
        [Key](unsafeUninitializedCapacity: places.count) { keys, found in
            for place in places.values {
                let name = String(decoding: source.name(at: place), as: UTF8.self)
                guard let key = Key(stringValue: name) else { continue }
                keys.initializeElement(at: found, to: key)
                found += 1
            }
        }
    }

    /// Returns the length of the CBOR head that precedes a field name of `count` bytes.
    private static func headBytes(ofName count: Int) -> Int {
        count < 24 ? 1 : count < 1 << 8 ? 2 : count < 1 << 16 ? 3 : 5
    }

    @inline(__always)
    private func index(of name: UnsafeBufferPointer<UInt8>, in source: ValueSource) -> Int? {
        var (low, high) = (0, places.count)
        var middle = min(next, places.count - 1)
        while low < high {
            let order = name.compare(toName: source.name(at: places[middle]))
            if order == 0 { return middle }
            if order < 0 { high = middle } else { low = middle + 1 }
            middle = (low + high) / 2
        }
        return nil
    }
}

extension ValueSource {
    /// Returns the UTF-8 bytes of the name of the field at offset `place`.
    @inline(__always)
    func name(at place: Int) -> UnsafeBufferPointer<UInt8> {
        // Return an empty name if the encoded bytes are no longer available, which happens if a `Decodable` type keeps
        // its decoding container and uses it after decoding has finished.
        (place < bytes.count ? try? content(of: .text, at: place) : nil) ?? UnsafeBufferPointer(start: nil, count: 0)
    }
}

extension UnsafeBufferPointer<UInt8> {
    /// Compares two field names by length and then by bytes. Returns a negative number if this name sorts first, zero
    /// if the names are equal, and a positive number otherwise.
    @inline(__always)
    func compare(toName other: Self) -> Int {
        guard count == other.count else { return count - other.count }
        for index in 0..<count where self[index] != other[index] { return Int(self[index]) - Int(other[index]) }
        return 0
    }
}
