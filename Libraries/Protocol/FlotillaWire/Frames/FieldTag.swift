import NIOCore

/// Announces a group of optional fields at the end of a message. Unlike the flag of `WireReader.hasAddedFields`, a tag may
/// follow other optional fields that are absent. A reader ignores an unknown tag and everything after it.
enum FieldTag: UInt8 {
    case histories = 0x10
    case invitation = 0x11
    case room = 0x12
    case obstacles = 0x13
    case candidate = 0x14
    case compactMembers = 0x15
    case usage = 0x16
    case optionalMove = 0x17
    case earlierTree = 0x19
    case declaredFields = 0x1a
    case divergence = 0x1b
    case restores = 0x1c
}

extension ByteBuffer {
    mutating func write(_ tag: FieldTag) { writeLittle(tag.rawValue) }
}

extension WireReader {
    /// Consumes the next byte and returns `true` if the byte is `tag`. Otherwise consumes nothing.
    mutating func consumeTag(_ tag: FieldTag) -> Bool {
        var rest = self
        // `try?` hides no error, because reading one byte cannot fail while a byte remains.
        guard remaining > 0, (try? rest.integer(as: UInt8.self)) == tag.rawValue else { return false }
        self = rest
        return true
    }
}
