import FlotillaWire
import NIOCore

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// The bytes of one value while it is read. `ItemCheck` has looked through them before, so lengths are not checked again.
final class ValueSource {
    private(set) var bytes: UnsafeRawBufferPointer
    /// How many fields and elements nobody has read yet; counted only where all must be.
    private(set) var unread: Int
    private let countsUnread: Bool
    /// Which of the first 64 bytes begin a field or an element that was read, a bit for each. Most commands have no more.
    private var firstMarks: UInt64 = 0
    /// The same of the bytes behind them.
    private var marks: [UInt64] = []
    /// Whether a field of type `T??` that holds `.some(nil)` is read as `nil`. Releases before 0.3 did so, and the
    /// commands of their logs must keep their meaning.
    let takesNullForAbsent: Bool

    /// - Parameter unread: how many fields and elements must be read; `nil` where it makes no difference.
    init(_ bytes: UnsafeRawBufferPointer, unread: Int?, takesNullForAbsent: Bool) {
        self.takesNullForAbsent = takesNullForAbsent
        self.bytes = bytes
        self.unread = unread ?? 0
        countsUnread = unread != nil
        if countsUnread, bytes.count > 64 { marks = [UInt64](repeating: 0, count: bytes.count / 64) }
    }

    /// Ends the reading: a decoder that somebody has kept finds nothing any more.
    func close() { bytes = UnsafeRawBufferPointer(start: nil, count: 0) }

    /// Notes that somebody reads the field or the element that begins there, however often.
    func mark(_ position: Int) {
        guard countsUnread else { return }
        let bit: UInt64 = 1 << UInt64(position % 64)
        if position < 64 {
            guard firstMarks & bit == 0 else { return }
            firstMarks |= bit
        } else {
            guard marks[position / 64 - 1] & bit == 0 else { return }
            marks[position / 64 - 1] |= bit
        }
        unread -= 1
    }

    /// Whether somebody has read the field or the element that begins there. Known only where all must be read.
    func isMarked(_ position: Int) -> Bool {
        (position < 64 ? firstMarks : marks[position / 64 - 1]) & 1 << UInt64(position % 64) != 0
    }

    // MARK: Items

    /// Takes the first byte of an item, and the number that belongs to it.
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

    /// Where the item ends that begins at a position.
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

    /// The bytes of a text or of bytes.
    @inline(__always)
    func content(of expected: ItemKind, at start: Int) throws -> UnsafeBufferPointer<UInt8> {
        var position = start
        let (kind, count) = try head(&position)
        guard kind == expected else { throw mismatch(expected, at: start) }
        return UnsafeRawBufferPointer(rebasing: bytes[position..<position + Int(count)]).assumingMemoryBound(
            to: UInt8.self)
    }

    // MARK: Values

    /// Reads a value.
    @inline(__always)
    func value<Value: Decodable>(_ type: Value.Type, at start: Int) throws -> Value {
        do { return try read(type, at: start) } catch { throw error.placed(at: start, in: type) }
    }

    @inline(__always)
    private func read<Value: Decodable>(_ type: Value.Type, at start: Int) throws -> Value {
        // Where the compiler knows the type, it leaves one line of this.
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
        // `Data` would ask for its bytes one by one. It also reads a list of numbers, which is left to it.
        if type == Data.self, let data = try? content(of: .bytes, at: start) { return same(Data(buffer: data)) }
        // These would ask for themselves without end.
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

    // Errors are made in functions of their own. Otherwise each call would make room for them on the stack.

    @inline(never)
    private func mismatch(_ expected: ItemKind, at start: Int) -> any Error {
        mismatch(expected: expected.words, at: start)
    }

    @inline(never)
    func mismatch(_ message: String) -> any Error {
        DecodingError.dataCorrupted(DecodingError.Context(codingPath: [], debugDescription: message))
    }
}
