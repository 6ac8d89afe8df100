import NIOCore

/// One version of a key, as etcd's protobuf message `KeyValue`.
package struct KeyRecord: Equatable, Sendable {
    package var key: ByteBuffer
    package var value = ByteBuffer()
    package var createRevision: Int64 = 0
    package var revision: Int64 = 0
    package var version: Int64 = 0
    package var lease: Int64 = 0

    package init(key: ByteBuffer) { self.key = key }

    init?(decoding bytes: ByteBuffer) {
        var record = KeyRecord(key: ByteBuffer())
        let isValid = bytes.visitFields { number, field in
            switch (number, field) {
            case (1, .bytes(let key)): record.key = key
            case (2, .number(let revision)): record.createRevision = revision
            case (3, .number(let revision)): record.revision = revision
            case (4, .number(let version)): record.version = version
            case (5, .bytes(let value)): record.value = value
            case (6, .number(let lease)): record.lease = lease
            default: return number > 6
            }
            return true
        }
        guard isValid else { return nil }
        self = record
    }

    func encode(into buffer: inout ByteBuffer) {
        buffer.writeField(1, key)
        buffer.writeField(2, createRevision)
        buffer.writeField(3, revision)
        buffer.writeField(4, version)
        buffer.writeField(5, value)
        buffer.writeField(6, lease)
    }
}

/// A lease, as etcd's protobuf message `Lease`.
package struct LeaseRecord: Equatable, Sendable {
    package var id: Int64
    package var seconds: Int64

    package init(id: Int64, seconds: Int64) { (self.id, self.seconds) = (id, seconds) }

    init?(decoding bytes: ByteBuffer) {
        var record = LeaseRecord(id: 0, seconds: 0)
        let isValid = bytes.visitFields { number, field in
            switch (number, field) {
            case (1, .number(let id)): record.id = id
            case (2, .number(let seconds)): record.seconds = seconds
            default: return number > 2
            }
            return true
        }
        guard isValid, record.id != 0 else { return nil }
        self = record
    }

    var encoded: ByteBuffer {
        var buffer = ByteBuffer()
        buffer.writeField(1, id)
        buffer.writeField(2, seconds)
        return buffer
    }
}

/// The key of a record in etcd's bucket `key`: the revision, `_`, the position in the revision, and `t` for a deletion.
struct RecordName {
    /// The highest revision that a tree can continue from.
    static let revisionMax: Int64 = 1 << 60 - 1

    var revision: Int64
    var place: Int64 = 0
    var isDeletion = false

    var byteCount: Int { isDeletion ? 18 : 17 }

    var encoded: ByteBuffer {
        var buffer = ByteBuffer()
        buffer.writeMultipleIntegers(revision, UInt8(ascii: "_"), place)
        if isDeletion { buffer.writeString("t") }
        return buffer
    }
}

extension RecordName {
    init?(decoding bytes: ByteBuffer) {
        var rest = bytes
        guard let (revision, mark, place) = rest.readMultipleIntegers(as: (Int64, UInt8, Int64).self),
            mark == UInt8(ascii: "_"), (0...Self.revisionMax).contains(revision),
            rest.readableBytes == 0 || rest == ByteBuffer(string: "t")
        else { return nil }
        self.init(revision: revision, place: place, isDeletion: rest.readableBytes > 0)
    }
}

/// The value of a protobuf field.
private enum Field {
    case number(Int64)
    case bytes(ByteBuffer)
    case fixed
}

extension ByteBuffer {
    /// Calls `accept` with each protobuf field. Returns `false` if the encoding is invalid or a field is not accepted.
    fileprivate func visitFields(_ accept: (UInt64, Field) -> Bool) -> Bool {
        var rest = self
        while rest.readableBytes > 0 {
            guard let tag = rest.readVarint(), let field = rest.readField(type: tag & 7), accept(tag >> 3, field) else {
                return false
            }
        }
        return true
    }

    private mutating func readField(type: UInt64) -> Field? {
        switch type {
        case 0: return readVarint().map { .number(Int64(bitPattern: $0)) }
        case 1, 5: return readSlice(length: type == 1 ? 8 : 4).map { _ in .fixed }
        case 2:
            guard let length = readVarint(), length <= readableBytes else { return nil }
            return readSlice(length: Int(length)).map(Field.bytes)
        default: return nil
        }
    }

    private mutating func readVarint() -> UInt64? {
        var number: UInt64 = 0
        for shift in stride(from: 0, to: 64, by: 7) {
            guard let byte: UInt8 = readInteger() else { return nil }
            number |= UInt64(byte & 0x7f) << shift
            if byte < 0x80 { return number }
        }
        return nil
    }

    fileprivate mutating func writeField(_ number: UInt8, _ value: Int64) {
        guard value != 0 else { return }
        writeInteger(number << 3)
        writeVarint(UInt64(bitPattern: value))
    }

    fileprivate mutating func writeField(_ number: UInt8, _ bytes: ByteBuffer) {
        guard bytes.readableBytes > 0 else { return }
        writeInteger(number << 3 | 2)
        writeVarint(UInt64(bytes.readableBytes))
        writeImmutableBuffer(bytes)
    }

    private mutating func writeVarint(_ number: UInt64) {
        var rest = number
        while rest >= 0x80 {
            writeInteger(UInt8(truncatingIfNeeded: rest) | 0x80)
            rest >>= 7
        }
        writeInteger(UInt8(rest))
    }
}
