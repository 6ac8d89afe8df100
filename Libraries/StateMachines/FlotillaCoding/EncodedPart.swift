/// A map field or a list element in a `ValueSource`.
struct EncodedPart {
    /// The offset of the map or the list.
    let container: Int
    let index: Int
    /// The offset of the field's name, or of the list element.
    let start: Int
    let value: Range<Int>
    private let count: Int

    /// Returns the first part of the item at offset `container`, or `nil` if the item has no parts.
    init?(firstOf container: Int, in source: ValueSource) {
        var start = container
        // `ItemCheck` has accepted the bytes, so nothing in this type throws.
        guard container < source.bytes.count, let (kind, count) = try? source.head(&start),
            kind == .map || kind == .list
        else { return nil }
        self.init(0, of: Int(count), at: start, isField: kind == .map, in: container, source)
    }

    private init?(_ index: Int, of count: Int, at start: Int, isField: Bool, in container: Int, _ source: ValueSource) {
        guard index < count, let value = isField ? try? source.end(of: start) : start,
            let end = try? source.end(of: value)
        else { return nil }
        (self.container, self.index, self.start, self.value, self.count) = (container, index, start, value..<end, count)
    }

    var isField: Bool { start != value.lowerBound }

    func next(in source: ValueSource) -> EncodedPart? {
        EncodedPart(index + 1, of: count, at: value.upperBound, isField: isField, in: container, source)
    }

    func key(in source: ValueSource) -> PathKey {
        isField ? .field(String(decoding: source.name(at: start), as: UTF8.self)) : .element(index)
    }
}

/// Finds the parts that enclose an offset, so that decoding need not track its path.
///
/// The search continues from the previous result. Otherwise, a large collection whose elements ask for their paths would
/// take quadratic time.
struct PathTrail {
    private var known: [EncodedPart] = []

    mutating func parts(to position: Int, in source: ValueSource) -> ArraySlice<EncodedPart> {
        var (depth, container) = (0, 0)
        while container != position {
            let isAhead = depth < known.count && known[depth].container == container && known[depth].start <= position
            var part = isAhead ? known[depth] : EncodedPart(firstOf: container, in: source)
            while let passed = part, passed.value.upperBound <= position { part = passed.next(in: source) }
            guard let part, part.value.contains(position) else { break }
            if depth < known.count { known[depth] = part } else { known.append(part) }
            (depth, container) = (depth + 1, part.value.lowerBound)
        }
        return known[..<depth]
    }
}
