import NIOCore
import Synchronization

/// Writes a value as deterministic CBOR.
///
/// What is written is appended as it comes, and each container keeps account of what belongs to it. When a type has written all that
/// it has, its containers are put in order: fields by their names, and what has no order by its bytes.
///
/// Unchecked, because only one has it at a time: whoever takes the spare one leaves none.
final class ValueWriter: @unchecked Sendable {
    /// How many containers may stand in each other. What is nested without end would end the process, whose stack has one.
    static let depthMax = 64
    /// What is wrong with a type that is nested deeper.
    static let tooDeep = "is nested in more than \(depthMax) levels"

    /// What is written: whole values, and those fields and elements whose containers are open.
    var bytes = ScratchList<UInt8>()
    /// The containers that are open, those of the outermost value first.
    var containers = ScratchList<OpenContainer>()
    var elements = ScratchList<Element>()
    /// Elements in the order in which they are to stand.
    var order = ScratchList<Int>()
    /// Containers that are in order, until they take the place of what was appended.
    var ordered = ScratchList<UInt8>()
    /// Why the value can't be written, where nothing can be thrown.
    var failure: String?

    // MARK: Memory

    /// A writer that nobody uses. Most values are short: to allocate the lists would take longer than to write them.
    private static let spare = Mutex<ValueWriter?>(nil)
    /// A writer that has grown beyond so many bytes is let go of.
    private static let spareBytesMax = 64 << 10

    /// Returns an empty writer, reusing the spare writer if possible.
    static func acquire() -> ValueWriter {
        let found = spare.withLockIfAvailable { spare -> ValueWriter? in
            defer { spare = nil }
            return spare
        }
        return found.flatMap { $0 } ?? ValueWriter()
    }

    /// Says that nobody uses the writer any more.
    func giveBack() {
        guard max(bytes.reservedBytes, ordered.reservedBytes, elements.reservedBytes) <= Self.spareBytesMax else {
            return
        }
        bytes.remove(from: 0)
        _ = Self.spare.withLockIfAvailable { $0 = self }
    }

    // MARK: Values

    /// Appends a value.
    ///
    /// - Parameter depth: how many containers there are around it.
    @inline(__always)
    func append<Value: Encodable>(_ value: Value, depth: Int) throws {
        // Where the compiler knows the type, it leaves one line of this.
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
        try appendComposite(value, depth: depth)
    }

    /// Appends a value that writes its parts through an encoder.
    private func appendComposite<Value: Encodable>(_ value: Value, depth: Int) throws {
        // Numbers of 128 bits have no part but themselves.
        guard Value.self != Int128.self, Value.self != UInt128.self else {
            throw UnwritableValue(reason: "\(Value.self) is not supported: a number has 64 bits at most")
        }
        guard depth <= Self.depthMax else { throw UnwritableValue(reason: "\(Value.self) \(Self.tooDeep)") }
        let (start, place, firstElement) = (bytes.count, containers.count, elements.count)
        containers.append(OpenContainer(type: Value.self))
        defer {
            containers.remove(from: place)
            elements.remove(from: firstElement)
        }
        do {
            try value.encode(to: ValueEncoder(writer: self, place: place, depth: depth))
            if let failure { throw UnwritableValue(reason: "\(Value.self) \(failure)") }
        } catch {
            // Whoever encodes it may have something else to write in its place.
            bytes.remove(from: start)
            failure = nil
            throw error
        }
        // A single value stands where it belongs.
        guard containers[place].kind != .value else { return }
        writeInOrder(place)
        bytes.remove(from: start)
        bytes.append(contentsOf: UnsafeBufferPointer(ordered.values))
        ordered.remove(from: 0)
        // The caller copies the bytes. A large state must not be in memory three times.
        if depth == 0, ordered.reservedBytes > Self.spareBytesMax { ordered = ScratchList() }
    }

    func append(text: String) {
        var text = text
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

/// A value as what it is: whoever calls has compared the types.
@inline(__always)
func same<Value, Other>(_ value: Value, as type: Other.Type = Other.self) -> Other {
    // The types are the same, so nothing is cast.
    unsafeBitCast(value, to: type)
}
