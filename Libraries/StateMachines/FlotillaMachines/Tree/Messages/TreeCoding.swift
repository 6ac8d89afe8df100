import FlotillaWire
import NIOCore

/// Encoders for the fields of a tree's messages and snapshots.
extension ByteBuffer {
    mutating func write(tag: UInt8) { writeLittle(tag) }

    mutating func write(tag: UInt8, _ value: some WireCodable) {
        writeLittle(tag)
        value.encode(into: &self)
    }

    mutating func write(number: Int) { writeLittle(Int64(number)) }

    /// Writes several integers with a single capacity check.
    @inline(__always)
    mutating func write(numbers: Int64...) {
        writeInPlace(atMost: 8 * numbers.count) { room in
            for (place, number) in numbers.enumerated() {
                room.storeBytes(of: number.littleEndian, toByteOffset: 8 * place, as: Int64.self)
            }
            return 8 * numbers.count
        }
    }

    mutating func write(treeKey key: Tree.Key) {
        writeLittle(UInt32(key.bytes.count))
        key.bytes.withUnsafeBytes { writeRaw($0) }
    }

    mutating func write(optionalKey key: Tree.Key?) {
        writeBool(key != nil)
        if let key { write(treeKey: key) }
    }

    mutating func write(optional value: (some WireCodable)?) {
        writeBool(value != nil)
        value?.encode(into: &self)
    }

    mutating func write(all values: [some WireCodable]) {
        writeLittle(UInt32(values.count))
        for value in values { value.encode(into: &self) }
    }
}

extension WireReader {
    mutating func tag() throws(WireError) -> UInt8 { try integer() }

    mutating func option<Option: RawRepresentable<UInt8>>() throws(WireError) -> Option {
        let tag = try tag()
        guard let option = Option(rawValue: tag) else { throw WireError(unknown: Option.self, tag) }
        return option
    }

    mutating func number() throws(WireError) -> Int { Int(clamping: try integer(as: Int64.self)) }

    /// Reads an integer between 0 and 2^61. The bound ensures that adding a few such integers cannot overflow.
    mutating func counter() throws(WireError) -> Int64 {
        let number: Int64 = try integer()
        guard (0...1 << 61).contains(number) else { throw WireError(.limit, "the number \(number) is out of range") }
        return number
    }

    /// Reads a key. Allows one byte more than the key limit, because the upper bound of a range can need that byte.
    mutating func treeKey() throws(WireError) -> Tree.Key { Tree.Key(try bytes(limit: Tree.Limits.keyBytes + 1)) }

    mutating func optionalKey() throws(WireError) -> Tree.Key? { try bool() ? try treeKey() : nil }

    /// Reads a value. Accepts values that are too long, so that the state machine can reject them with a reply that
    /// names the limit.
    mutating func treeValue() throws(WireError) -> ByteBuffer { try block(limit: Limits.commandBytesMax) }

    mutating func optional<Value: WireCodable>() throws(WireError) -> Value? {
        try bool() ? try Value(from: &self) : nil
    }

    mutating func all<Value: WireCodable>(limit: Int = .max) throws(WireError) -> [Value] {
        try list(limit: limit) { (reader) throws(WireError) -> Value in try Value(from: &reader) }
    }
}

extension WireError {
    init(unknown type: Any.Type, _ tag: UInt8) { self.init(.malformed, "a tree has no \(type) with the number \(tag)") }
}
