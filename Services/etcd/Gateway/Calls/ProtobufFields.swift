/// Encodes protobuf fields whose numbers are below 16 into a fixed buffer. Zero integers and empty byte strings are
/// omitted, as in proto3.
///
/// Writing past the end of the buffer traps.
struct ProtobufFields {
    private let room: UnsafeMutableRawBufferPointer
    private(set) var count = 0

    init(in room: UnsafeMutableRawBufferPointer) { self.room = room }

    /// Returns the encoded size of a varint field with the value `number`, including the tag.
    static func size(of number: Int64) -> Int { number == 0 ? 0 : 1 + (70 - number.leadingZeroBitCount) / 7 }

    static func size(of numbers: (Int64, Int64, Int64, Int64)) -> Int {
        size(of: numbers.0) + size(of: numbers.1) + size(of: numbers.2) + size(of: numbers.3)
    }

    /// Returns the encoded size of a length-delimited field with `length` bytes of content, including the tag and the
    /// length.
    static func size(ofLength length: Int) -> Int { size(of: Int64(length)) + length }

    mutating func add(_ number: Int64, as field: UInt8) {
        guard number != 0 else { return }
        put(field << 3)
        put(varint: UInt64(bitPattern: number))
    }

    mutating func add(_ bytes: UnsafeRawBufferPointer, as field: UInt8) {
        guard !bytes.isEmpty else { return }
        begin(field, length: bytes.count)
        precondition(bytes.count <= room.count - count, "a field is longer than its room")
        UnsafeMutableRawBufferPointer(rebasing: room[count...]).copyMemory(from: bytes)
        count += bytes.count
    }

    /// Writes the tag and the length of a length-delimited field. The caller must write the content next.
    mutating func begin(_ field: UInt8, length: Int) {
        put(field << 3 | 2)
        put(varint: UInt64(length))
    }

    private mutating func put(varint: UInt64) {
        var rest = varint
        while rest >= 0x80 {
            put(UInt8(truncatingIfNeeded: rest) | 0x80)
            rest >>= 7
        }
        put(UInt8(rest))
    }

    private mutating func put(_ byte: UInt8) {
        precondition(count < room.count, "a field is longer than its room")
        room[count] = byte
        count += 1
    }
}
