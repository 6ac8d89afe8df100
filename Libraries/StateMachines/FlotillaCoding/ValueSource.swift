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
    private var countsUnread: Bool
    /// A bitmap over the first 64 byte offsets, in which a set bit marks the start of a decoded field or element. In
    /// most commands, all fields start there.
    private var firstMarks: UInt64 = 0
    /// The continuation of the bitmap `firstMarks`, for byte offsets from 64 on. Allocated on first use.
    private var marks: [UInt64] = []
    /// Whether a field of type `T??` that holds `.some(nil)` is read as `nil`. Releases before 0.3 did so, and the
    /// commands of their logs must keep their meaning.
    let takesNullForAbsent: Bool

    /// Creates a source over validated bytes.
    ///
    /// - Parameter unread: The total number of fields and list elements, or `nil` to skip tracking which ones are
    ///   decoded.
    init(_ bytes: UnsafeRawBufferPointer, unread: Int?, takesNullForAbsent: Bool) {
        self.takesNullForAbsent = takesNullForAbsent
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
        guard position < bytes.count else { throw mismatch("nothing is left") }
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

    func isNull(at position: Int) -> Bool { position < bytes.count && bytes[position] == ItemKind.null }

    /// Returns the contents of the text string or byte string at offset `start`. Throws if the item is not of the kind
    /// `expected`.
    @inline(__always)
    func content(of expected: ItemKind, at start: Int) throws -> UnsafeBufferPointer<UInt8> {
        var position = start
        let (kind, count) = try head(&position)
        guard kind == expected else { throw mismatch(expected, at: start) }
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
        if type == [UInt8].self { return same([UInt8](try content(of: .bytes, at: start))) }
        if type == ByteBuffer.self { return same(ByteBuffer(bytes: try content(of: .bytes, at: start))) }
        // Copy a byte string directly, because `Data.init(from:)` decodes one byte at a time. An array of integers
        // still falls through to `Data.init(from:)`.
        if type == Data.self, let data = try? content(of: .bytes, at: start) { return same(Data(buffer: data)) }
        // Reject 128-bit integers, because their `init(from:)` would call this method again and recurse infinitely.
        guard type != Int128.self, type != UInt128.self else { throw mismatch("a number has 64 bits at most") }
        return try Value(from: ValueDecoder(source: self, start: start))
    }

    func text(at start: Int) throws -> String {
        let content = UnsafeRawBufferPointer(try content(of: .text, at: start))
        guard let text = String(checkingUTF8: content) else { throw mismatch("a text is not UTF-8") }
        return text
    }

    private func integer<Number: FixedWidthInteger>(at start: Int) throws -> Number {
        var position = start
        let (kind, number) = try head(&position)
        switch kind {
        case .unsigned: if let found = Number(exactly: number) { return found }
        case .negative:
            if let number = Int64(exactly: number), let found = Number(exactly: ~number) { return found }
        default: throw mismatch(.unsigned, at: start)
        }
        throw mismatch("a number does not fit into \(Number.self)")
    }

    private func bool(at start: Int) throws -> Bool {
        guard start < bytes.count, bytes[start] == ItemKind.yes || bytes[start] == ItemKind.no else {
            throw mismatch(expected: "a truth value", at: start)
        }
        return bytes[start] == ItemKind.yes
    }

    private func double(at start: Int) throws -> Double {
        guard start < bytes.count, bytes[start] >= ItemKind.half else {
            throw mismatch(.simple, at: start)
        }
        let first = bytes[start]
        var position = start
        let bits = try head(&position).number
        guard let number = ShortestFloat.number(first, bits) else { throw mismatch("a number that is too long") }
        return number
    }

    private func float(at start: Int) throws -> Float {
        let number = try double(at: start)
        guard let float = ShortestFloat.float(number) else { throw mismatch("a number does not fit into Float") }
        return float
    }

    // Errors are created in separate, non-inlined functions, so that the decoding functions reserve no stack space for
    // them.

    @inline(never)
    private func mismatch(_ expected: ItemKind, at start: Int) -> any Error {
        mismatch(expected: expected.words, at: start)
    }

    @inline(never)
    func mismatch(_ message: String) -> any Error {
        DecodingError.dataCorrupted(DecodingError.Context(codingPath: [], debugDescription: message))
    }
}
