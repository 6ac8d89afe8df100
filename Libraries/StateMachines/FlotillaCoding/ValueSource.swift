import FlotillaWire
import NIOCore

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// The encoded bytes of one value during decoding. `ItemCheck` must have validated the bytes, because this type does
/// not check lengths again.
final class ValueSource {
    private(set) var bytes: UnsafeRawBufferPointer
    /// The number of fields and list elements that have not been decoded yet. Maintained only if `countsUnread` is set.
    private(set) var unread: Int
    private(set) var countsUnread: Bool
    /// A bitmap over the first 64 byte offsets, in which a set bit marks the start of a decoded field or element. In
    /// most commands, all fields start there.
    private var firstMarks: UInt64 = 0
    /// The continuation of the bitmap `firstMarks`, for byte offsets from 64 on. Allocated on first use.
    private var marks: [UInt64] = []
    let rules: DecodingRules
    /// Whether the decoded value may depend on `rules`.
    private(set) var hasAppliedRules = false
    private var trail = PathTrail()
    /// The unread fields for which a decoded value has a property, or `nil` if they are not collected.
    var uncoded: Set<String>?
    /// The keys that lead to these bytes, if they stand for an element of a byte string in another source.
    private var outerPath: [any CodingKey] = []

    /// Creates a source over validated bytes.
    ///
    /// - Parameter unread: The total number of fields and list elements, or `nil` to skip tracking which ones are
    ///   decoded.
    init(_ bytes: UnsafeRawBufferPointer, unread: Int?, rules: DecodingRules = .current) {
        self.rules = rules
        self.bytes = bytes
        self.unread = unread ?? 0
        countsUnread = unread != nil
    }

    /// Drops the pointer to the bytes after decoding, so that a decoder that a type has retained cannot read invalid
    /// memory. Also frees the marks, because a spare container retains its last source.
    func close() {
        bytes = UnsafeRawBufferPointer(start: nil, count: 0)
        countsUnread = false
        if !marks.isEmpty { marks = [] }
    }

    /// Returns whether the rules are those that `Decoder` documents. Call this method wherever the rules differ.
    func followsContract() -> Bool {
        hasAppliedRules = true
        return rules == .current || rules == .both
    }

    /// Returns the keys that lead to the value at offset `position`.
    func codingPath(to position: Int) -> [any CodingKey] {
        followsContract() ? outerPath + trail.parts(to: position, in: self).map { $0.key(in: self) } : []
    }

    /// Every byte as a CBOR integer of two bytes. The memory is never written again, and never freed.
    private nonisolated(unsafe) static let integers: UnsafeRawBufferPointer = {
        let table = UnsafeMutableRawBufferPointer.allocate(byteCount: 512, alignment: 1)
        table.copyBytes(from: (0...UInt8.max).flatMap { [0x18, $0] })
        return UnsafeRawBufferPointer(table)
    }()

    /// Returns a source that holds `byte` as an integer, as the element `index` of the byte string at offset `start`.
    func source(of byte: UInt8, element index: Int, ofBytesAt start: Int) -> ValueSource {
        let item = UnsafeRawBufferPointer(rebasing: Self.integers[(2 * Int(byte))...].prefix(2))
        let inner = ValueSource(item, unread: nil, rules: rules)
        inner.outerPath = codingPath(to: start) + [PathKey.element(index)]
        return inner
    }

    /// Records that the field or list element at offset `position` has been decoded. Repeated calls have no effect.
    func mark(_ position: Int) {
        guard countsUnread else { return }
        let bit: UInt64 = 1 << UInt64(position % 64)
        if position < 64 {
            guard firstMarks & bit == 0 else { return }
            firstMarks |= bit
        } else {
            if marks.isEmpty { marks = [UInt64](repeating: 0, count: bytes.count / 64) }
            guard marks[position / 64 - 1] & bit == 0 else { return }
            marks[position / 64 - 1] |= bit
        }
        unread -= 1
    }

    /// Returns whether the field or list element at offset `position` has been decoded. Requires `countsUnread`.
    func isMarked(_ position: Int) -> Bool {
        (position < 64 ? firstMarks : marks.isEmpty ? 0 : marks[position / 64 - 1]) & 1 << UInt64(position % 64) != 0
    }

    // MARK: Items

    /// Reads the head of the CBOR item at `position`, and advances past the head. Returns the item's major type and its
    /// argument, which is a value, a length or a count.
    @inline(__always)
    func head(_ position: inout Int) throws -> (kind: ItemKind, number: UInt64) {
        guard position < bytes.count else { throw corruption("nothing is left", at: position) }
        let first = bytes[position]
        let low = first & 31
        position += 1
        guard low >= 24 else { return (ItemKind(of: first), UInt64(low)) }
        let size = 1 << Int(low - 24)
        defer { position += size }
        return (ItemKind(of: first), bytes.number(at: position, size: size))
    }

    /// Returns the offset just past the CBOR item at offset `start`, including all nested items.
    func end(of start: Int) throws -> Int {
        var position = start
        var pending = 1
        while pending > 0 {
            pending -= 1
            let (kind, number) = try head(&position)
            switch kind {
            case .unsigned, .negative, .simple, .tag: break
            case .bytes, .text: position += Int(number)
            case .list: pending += Int(number)
            case .map: pending += 2 * Int(number)
            }
        }
        return position
    }

    private func isBytes(at position: Int) -> Bool { position < bytes.count && ItemKind(of: bytes[position]) == .bytes }

    func isNull(at position: Int) -> Bool { position < bytes.count && bytes[position] == ItemKind.null }

    /// Returns the contents of the text string or byte string at offset `start`. Throws if the item is not of the kind
    /// `expected`.
    @inline(__always)
    func content(of expected: ItemKind, at start: Int) throws -> UnsafeBufferPointer<UInt8> {
        var position = start
        let (kind, count) = try head(&position)
        guard kind == expected else {
            throw mismatch(expected == .text ? String.self : [UInt8].self, expected, at: start)
        }
        return UnsafeRawBufferPointer(rebasing: bytes[position..<position + Int(count)]).assumingMemoryBound(
            to: UInt8.self)
    }

    // MARK: Values

    /// Decodes the value at offset `start`, and attaches that location to any decoding error.
    @inline(__always)
    func value<Value: Decodable>(_ type: Value.Type, at start: Int) throws -> Value {
        do { return try read(type, at: start) } catch { throw error.placed(at: start, in: type) }
    }

    @inline(__always)
    private func read<Value: Decodable>(_ type: Value.Type, at start: Int) throws -> Value {
        // If the compiler knows `Value`, it reduces these type checks to the one matching line.
        if type == String.self { return same(try text(at: start)) }
        if type == Int.self { return same(try integer(at: start) as Int) }
        if type == Bool.self { return same(try bool(at: start)) }
        if type == UInt64.self { return same(try integer(at: start) as UInt64) }
        if type == Double.self { return same(try double(at: start)) }
        if type == UInt8.self { return same(try integer(at: start) as UInt8) }
        if type == Int64.self { return same(try integer(at: start) as Int64) }
        if type == UInt32.self { return same(try integer(at: start) as UInt32) }
        if type == Int32.self { return same(try integer(at: start) as Int32) }
        if type == UInt.self { return same(try integer(at: start) as UInt) }
        if type == UInt16.self { return same(try integer(at: start) as UInt16) }
        if type == Int16.self { return same(try integer(at: start) as Int16) }
        if type == Int8.self { return same(try integer(at: start) as Int8) }
        if type == Float.self { return same(try float(at: start)) }
        // A wrapper that forwards `encode(to:)` writes these three types in another form, which their `init(from:)` reads.
        if type == [UInt8].self, isBytes(at: start) || !followsContract() {
            return same([UInt8](try content(of: .bytes, at: start)))
        }
        if type == ByteBuffer.self, isBytes(at: start) || !followsContract() {
            return same(ByteBuffer(bytes: try content(of: .bytes, at: start)))
        }
        if type == Data.self, isBytes(at: start) { return same(Data(buffer: try content(of: .bytes, at: start))) }
        // Reject 128-bit integers, because their `init(from:)` would call this method again and recurse infinitely.
        guard type != Int128.self, type != UInt128.self else {
            throw corruption("a number has 64 bits at most", at: start)
        }
        guard uncoded == nil else { return try readNotingProperties(at: start) }
        return try Value(from: ValueDecoder(source: self, start: start))
    }

    func text(at start: Int) throws -> String {
        let content = UnsafeRawBufferPointer(try content(of: .text, at: start))
        guard let text = String(checkingUTF8: content) else { throw corruption("a text is not UTF-8", at: start) }
        return text
    }

    private func integer<Number: FixedWidthInteger>(at start: Int) throws -> Number {
        var position = start
        let (kind, number) = try head(&position)
        switch kind {
        case .unsigned: if let found = Number(exactly: number) { return found }
        case .negative:
            if let number = Int64(exactly: number), let found = Number(exactly: ~number) { return found }
        default: throw mismatch(Number.self, .unsigned, at: start)
        }
        throw corruption("a number does not fit into \(Number.self)", at: start)
    }

    private func bool(at start: Int) throws -> Bool {
        guard start < bytes.count, bytes[start] == ItemKind.yes || bytes[start] == ItemKind.no else {
            throw mismatch(Bool.self, expected: "a truth value", at: start)
        }
        return bytes[start] == ItemKind.yes
    }

    private func double(at start: Int) throws -> Double {
        guard start < bytes.count, bytes[start] >= ItemKind.half else {
            throw mismatch(Double.self, .simple, at: start)
        }
        let first = bytes[start]
        var position = start
        let bits = try head(&position).number
        guard let number = ShortestFloat.number(first, bits) else {
            throw corruption("a number that is too long", at: start)
        }
        return number
    }

    private func float(at start: Int) throws -> Float {
        let number = try double(at: start)
        guard let float = ShortestFloat.float(number) else {
            throw corruption("a number does not fit into Float", at: start)
        }
        return float
    }
}
