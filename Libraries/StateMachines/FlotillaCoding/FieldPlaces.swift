/// The byte offsets of the fields of an encoded CBOR map, for looking up fields by name.
struct FieldPlaces {
    /// The byte offset of the map.
    let start: Int
    private let count: Int
    /// The offset of each field relative to `start`, if the map has at most eight fields. Inline storage avoids an
    /// allocation for most types. Larger maps use `far`.
    private var near = SIMD8<UInt32>()
    private var far: FarPlaces?

    init(_ source: ValueSource, at start: Int) throws {
        self.start = start
        var position = start
        let (kind, number) = try source.head(&position)
        guard kind == .map else { throw source.mismatch(expected: "fields", at: start) }
        count = Int(number)
        guard count <= near.scalarCount, source.bytes.count <= Int(UInt32.max) else {
            far = try FarPlaces(source, at: position, count: count)
            return
        }
        for index in 0..<count {
            near[index] = UInt32(position - start)
            // Do not scan the last field, which may be long, because its end offset is not needed.
            if index < count - 1 { position = try source.end(of: try source.end(of: position)) }
        }
    }

    /// Returns the keys of the map in encoded order, omitting names that are not a valid `Key`.
    func names<Key: CodingKey>(in source: ValueSource) -> [Key] {
        // An enum has one key, and an array literal needs the fewest lookups of type metadata.
        if count == 1 {
            guard let key = Key(stringValue: String(decoding: source.name(at: place(0)), as: UTF8.self)) else {
                return []
            }
            return [key]
        }
        // Allocate the full capacity first, because growing an array of a generic type looks up type metadata several
        // times.
        return [Key](unsafeUninitializedCapacity: count) { names, found in
            for index in 0..<count {
                let name = String(decoding: source.name(at: place(index)), as: UTF8.self)
                guard let key = Key(stringValue: name) else { continue }
                names.initializeElement(at: found, to: key)
                found += 1
            }
        }
    }

    /// Returns the offset of the value of the field `name`, or `nil` if there is no such field. Marks the field as
    /// read, so that it is not reported as unknown.
    func value(of name: String, in source: ValueSource) -> Int? {
        var name = name
        return name.withUTF8 { name in
            guard let index = index(of: name, in: source) else { return nil }
            let place = place(index)
            source.mark(place)
            return place + Self.headBytes(ofName: name.count) + name.count
        }
    }

    /// Returns the length of the CBOR head that precedes a field name of `count` bytes.
    private static func headBytes(ofName count: Int) -> Int {
        count < 24 ? 1 : count < 1 << 8 ? 2 : count < 1 << 16 ? 3 : 5
    }

    private func place(_ index: Int) -> Int { far?.places[index] ?? start + Int(near[index]) }

    private func index(of name: UnsafeBufferPointer<UInt8>, in source: ValueSource) -> Int? {
        if let far { return far.index(of: name, in: source) }
        return (0..<count).first { source.compare(name, toNameAt: place($0)) == 0 }
    }
}

/// The byte offsets of the fields of a large map, such as a dictionary, stored on the heap for binary search.
final class FarPlaces {
    let places: [Int]
    /// The index after the field that was found last. The next search starts here, because fields are usually requested
    /// in order.
    private var next = 0

    init(_ source: ValueSource, at start: Int, count: Int) throws {
        var places: [Int] = []
        places.reserveCapacity(count)
        var position = start
        for _ in 0..<count {
            places.append(position)
            position = try source.end(of: try source.end(of: position))
        }
        self.places = places
    }

    func index(of name: UnsafeBufferPointer<UInt8>, in source: ValueSource) -> Int? {
        var (low, high) = (0, places.count)
        var middle = min(next, places.count - 1)
        while low < high {
            let order = source.compare(name, toNameAt: places[middle])
            if order == 0 {
                next = middle + 1
                return middle
            }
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
        (try? content(of: .text, at: place)) ?? UnsafeBufferPointer(start: nil, count: 0)
    }

    /// Compares `name` with the name of the field at offset `place`, by length and then by bytes. Returns a negative
    /// number if `name` sorts first, zero if the names are equal, and a positive number otherwise.
    @inline(__always)
    func compare(_ name: UnsafeBufferPointer<UInt8>, toNameAt place: Int) -> Int {
        let other = self.name(at: place)
        guard name.count == other.count else { return name.count - other.count }
        for index in 0..<name.count where name[index] != other[index] { return Int(name[index]) - Int(other[index]) }
        return 0
    }
}
