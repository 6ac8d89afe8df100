import NIOCore

/// Encodes a value as deterministic CBOR.
///
/// Bytes are appended in the order in which the type encodes them, and each container records which bytes belong to it.
/// When the type's `encode(to:)` returns, its containers are sorted: fields by name, and elements of unordered
/// collections by their encoded bytes.
final class ValueWriter {
    /// The maximum nesting depth of containers. Unlimited nesting would overflow the stack and crash the process.
    static let depthMax = 64
    /// The error text for a value that exceeds `depthMax`.
    static let tooDeep = "is nested in more than \(depthMax) levels"

    /// The bytes encoded so far: finished values, and the unsorted fields and elements of open containers.
    var bytes = ScratchList<UInt8>()
    /// The containers that are still being encoded, outermost first.
    var containers = ScratchList<OpenContainer>()
    var elements = ScratchList<Element>()
    /// For each open map with nested containers after its first field, the indexes of those containers by name.
    var nestedPlaces: [[String: Int]] = []
    /// A stack of indexes into `elements`, which `writeInOrder(_:)` sorts into output order.
    var order = ScratchList<Int>()
    /// A temporary buffer for the sorted encoding of a value, which then replaces the unsorted encoding in `bytes`.
    var ordered = ScratchList<UInt8>()
    /// An encoding error that occurred in a non-throwing method. The error is thrown after the type's `encode(to:)`
    /// returns.
    var failure: String?

    // MARK: Memory

    /// A writer is not reused if one of its main buffers has grown beyond this number of bytes.
    private static let spareBytesMax = 64 << 10

    /// Empties the writer, and returns whether its buffers are small enough for reuse.
    func prepareForReuse() -> Bool {
        bytes.remove(from: 0)
        return max(bytes.reservedBytes, ordered.reservedBytes, elements.reservedBytes) <= Self.spareBytesMax
    }

    // MARK: Values

    /// Appends the encoding of `value` to `bytes`.
    ///
    /// - Parameter depth: The number of containers that enclose the value.
    @inline(__always)
    func append<Value: Encodable>(_ value: Value, depth: Int, at slot: OpenContainer.Slot) throws {
        // If the compiler knows `Value`, it reduces these type checks to the one matching line.
        if Value.self == String.self { return append(text: same(value)) }
        if Value.self == Int.self { return append(integer: same(value) as Int) }
        if Value.self == Bool.self { return bytes.append(same(value) ? ItemKind.yes : ItemKind.no) }
        if Value.self == UInt64.self { return append(integer: same(value) as UInt64) }
        if Value.self == Double.self { return ShortestFloat.append(same(value), to: &bytes) }
        if Value.self == UInt8.self { return append(integer: same(value) as UInt8) }
        if Value.self == Int64.self { return append(integer: same(value) as Int64) }
        if Value.self == UInt32.self { return append(integer: same(value) as UInt32) }
        if Value.self == Int32.self { return append(integer: same(value) as Int32) }
        if Value.self == UInt.self { return append(integer: same(value) as UInt) }
        if Value.self == UInt16.self { return append(integer: same(value) as UInt16) }
        if Value.self == Int16.self { return append(integer: same(value) as Int16) }
        if Value.self == Int8.self { return append(integer: same(value) as Int8) }
        if Value.self == Float.self { return ShortestFloat.append(Double(same(value) as Float), to: &bytes) }
        if Value.self == [UInt8].self { return append(data: same(value) as [UInt8]) }
        if Value.self == ByteBuffer.self { return append(data: (same(value) as ByteBuffer).readableBytesView) }
        try appendComposite(value, depth: depth, at: slot)
    }

    /// Appends a value of a non-primitive type by calling its `encode(to:)`, and then sorts the resulting containers.
    private func appendComposite<Value: Encodable>(_ value: Value, depth: Int, at slot: OpenContainer.Slot) throws {
        // Reject 128-bit integers, because their `encode(to:)` would call this method again and recurse.
        guard Value.self != Int128.self, Value.self != UInt128.self else {
            throw unwritable("\(Value.self) is not supported: a number has 64 bits at most", at: slot)
        }
        guard depth <= Self.depthMax else { throw unwritable("\(Value.self) \(Self.tooDeep)", at: slot) }
        let (start, place, firstElement) = (bytes.count, containers.count, elements.count)
        let tables = nestedPlaces.count
        containers.append(OpenContainer(type: Value.self, at: slot))
        defer {
            if nestedPlaces.count > tables { nestedPlaces.removeLast(nestedPlaces.count - tables) }
            containers.remove(from: place)
            elements.remove(from: firstElement)
        }
        do {
            try value.encode(to: ValueEncoder(writer: self, place: place, depth: depth))
            if let failure { throw unwritable("\(Value.self) \(failure)", at: slot) }
        } catch {
            // Discard the partial output, because the enclosing type may catch the error and encode another value
            // instead.
            bytes.remove(from: start)
            failure = nil
            throw error
        }
        // A single value needs no container head or sorting, so its bytes are already final.
        guard containers[place].kind != .value else { return }
        writeInOrder(place)
        bytes.remove(from: start)
        bytes.append(contentsOf: UnsafeBufferPointer(ordered.values))
        ordered.remove(from: 0)
        // Free a large sorting buffer now. The caller copies `bytes`, so a large encoded state would otherwise be in
        // memory three times: in `ordered`, in `bytes` and in the copy.
        if depth == 0, ordered.reservedBytes > Self.spareBytesMax { ordered = ScratchList() }
    }

    /// Appends the name of a field, and returns the offset of the field.
    @inline(__always)
    func append(name: consuming String) -> Int {
        let start = bytes.count
        append(text: name)
        return start
    }

    /// Returns the UTF-8 bytes of the field name that was appended at offset `start`.
    @inline(__always)
    func name(at start: Int) -> UnsafeBufferPointer<UInt8> {
        let low = Int(bytes[start] & 31)
        guard low >= 24 else { return bytes[start + 1..<start + 1 + low] }
        let size = 1 << (low - 24)
        let first = start + 1 + size
        return bytes[first..<first + Int(UnsafeRawBufferPointer(bytes.values).number(at: start + 1, size: size))]
    }

    func append(text: consuming String) {
        text.withUTF8 { text in
            bytes.append(.text, UInt64(text.count))
            bytes.append(contentsOf: text)
        }
    }

    func append(integer: some FixedWidthInteger) {
        bytes.append(
            integer < 0 ? .negative : .unsigned, UInt64(truncatingIfNeeded: integer < 0 ? ~integer : integer))
    }

    private func append(data: some Collection<UInt8>) {
        bytes.append(.bytes, UInt64(data.count))
        bytes.append(sequence: data)
    }
}

/// Returns `value` as the type `Other`, without a dynamic cast. The caller must have checked that `Value` and `Other`
/// are the same type.
@inline(__always)
func same<Value, Other>(_ value: Value, as type: Other.Type = Other.self) -> Other {
    // The bit cast is safe because the two types are identical.
    unsafeBitCast(value, to: type)
}
