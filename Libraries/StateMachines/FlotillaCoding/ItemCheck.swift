import FlotillaWire

/// Validates the bytes of one value before decoding. The bytes must be deterministic CBOR, and no length may extend
/// past the end of the input. The decoder relies on these checks and does not repeat them.
struct ItemCheck {
    private let bytes: UnsafeRawBufferPointer
    /// The total number of map fields and list elements in the items validated so far, at all nesting levels.
    private(set) var partCount = 0

    init(_ bytes: UnsafeRawBufferPointer) { self.bytes = bytes }

    /// Validates the CBOR item at offset `start`, and returns the offset just past the item.
    ///
    /// - Parameter depth: The number of containers that enclose the item.
    mutating func end(of start: Int, depth: Int = 0) throws(WireError) -> Int {
        var position = start
        let (kind, number) = try head(&position)
        switch kind {
        case .unsigned, .negative, .simple: return position
        case .bytes, .text: return position + (try length(number, of: 1, from: position))
        case .list:
            let count = try length(number, of: 1, from: position)
            try enter(count, depth)
            for _ in 0..<count { position = try end(of: position, depth: depth + 1) }
            return position
        case .map:
            let count = try length(number, of: 2, from: position)
            try enter(count, depth)
            var last = 0..<0
            for _ in 0..<count {
                let name = position..<(try endOfName(at: position))
                guard last.isEmpty || precedes(last, name) else {
                    throw WireError(.malformed, "fields that are not in order, or there twice")
                }
                position = try end(of: name.upperBound, depth: depth + 1)
                last = name
            }
            return position
        case .tag: throw WireError(.malformed, "a tag within a value")
        }
    }

    private mutating func enter(_ count: Int, _ depth: Int) throws(WireError) {
        guard depth < ValueWriter.depthMax else {
            throw WireError(.limit, "a value is nested in more than \(ValueWriter.depthMax) levels")
        }
        partCount += count
    }

    private func endOfName(at start: Int) throws(WireError) -> Int {
        var position = start
        let (kind, number) = try head(&position)
        guard kind == .text else { throw WireError(.malformed, "a field whose name is no text") }
        return position + (try length(number, of: 1, from: position))
    }

    private func precedes(_ left: Range<Int>, _ right: Range<Int>) -> Bool {
        // The first byte of a short name contains its length, and so usually decides.
        let (first, second) = (bytes[left.lowerBound], bytes[right.lowerBound])
        return first != second ? first < second : bytes[left].lexicographicallyPrecedes(bytes[right])
    }

    /// Returns the length or element count `number`. Throws if the bytes after `position` cannot hold that many
    /// elements.
    ///
    /// - Parameter size: The minimum encoded size of one element, in bytes.
    @inline(__always)
    private func length(_ number: UInt64, of size: Int, from position: Int) throws(WireError) -> Int {
        let left = bytes.count - position
        guard number <= UInt64(left / size) else { throw tooLong(number, left: left) }
        return Int(number)
    }

    @inline(never)
    private func tooLong(_ length: UInt64, left: Int) -> WireError {
        WireError(.truncated, "a length of \(length) where \(left) bytes are left")
    }

    /// Validates the head of the CBOR item at `position`, and advances past the head. Returns the item's major type and
    /// its argument, which is a value, a length or a count.
    @inline(__always)
    private func head(_ position: inout Int) throws(WireError) -> (kind: ItemKind, number: UInt64) {
        guard position < bytes.count else { throw WireError(.truncated, "a value ends too early") }
        let first = bytes[position]
        position += 1
        let (kind, low) = (ItemKind(of: first), first & 31)
        if low < 24 {
            guard kind != .simple || (ItemKind.no...ItemKind.null).contains(first) else { throw unknown(first) }
            return (kind, UInt64(low))
        }
        return (kind, try number(after: first, &position))
    }

    /// Reads the 1, 2, 4 or 8 argument bytes that follow the initial byte `first` of a CBOR item. Throws unless the
    /// argument has its shortest encoding.
    private func number(after first: UInt8, _ position: inout Int) throws(WireError) -> UInt64 {
        let (kind, low) = (ItemKind(of: first), first & 31)
        guard ItemKind.numberFollows.contains(low) else { throw unknown(first) }
        let size = 1 << Int(low - 24)
        guard bytes.count - position >= size else { throw WireError(.truncated, "a value ends too early") }
        let number = bytes.number(at: position, size: size)
        position += size
        guard kind == .simple else {
            let least: UInt64 = size == 1 ? 24 : 1 << UInt64(4 * size)
            guard number >= least else { throw WireError(.malformed, "\(number) takes more bytes than it needs") }
            return number
        }
        guard first >= ItemKind.half else { throw unknown(first) }
        guard ShortestFloat.number(first, number) != nil else {
            throw WireError(.malformed, "a number with a fraction takes more bytes than it needs")
        }
        return number
    }

    private func unknown(_ first: UInt8) -> WireError {
        WireError(.malformed, "an item that begins with the byte \(first) is not used")
    }
}

extension UnsafeRawBufferPointer {
    /// Returns the big-endian integer of `size` bytes (1, 2, 4 or 8) at `position`. The bytes must be within the
    /// buffer.
    func number(at position: Int, size: Int) -> UInt64 {
        switch size {
        case 1: UInt64(self[position])
        case 2: UInt64(UInt16(bigEndian: loadUnaligned(fromByteOffset: position, as: UInt16.self)))
        case 4: UInt64(UInt32(bigEndian: loadUnaligned(fromByteOffset: position, as: UInt32.self)))
        default: UInt64(bigEndian: loadUnaligned(fromByteOffset: position, as: UInt64.self))
        }
    }
}
