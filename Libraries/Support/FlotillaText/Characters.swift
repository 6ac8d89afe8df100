extension UInt8 {
    @inlinable package static var tab: UInt8 { UInt8(ascii: "\t") }
    @inlinable package static var lineFeed: UInt8 { UInt8(ascii: "\n") }
    @inlinable package static var carriageReturn: UInt8 { UInt8(ascii: "\r") }
    @inlinable package static var space: UInt8 { UInt8(ascii: " ") }
    @inlinable package static var quote: UInt8 { UInt8(ascii: "\"") }
    @inlinable package static var comma: UInt8 { UInt8(ascii: ",") }
    @inlinable package static var semicolon: UInt8 { UInt8(ascii: ";") }
    @inlinable package static var backslash: UInt8 { UInt8(ascii: "\\") }
    @inlinable package static var openingBrace: UInt8 { UInt8(ascii: "{") }

    /// Whether the byte is an ASCII control character.
    package var isControl: Bool { self < 0x20 || self == 0x7F }
    /// The byte as two uppercase hexadecimal digits.
    package var hexadecimal: String { (self < 0x10 ? "0" : "") + String(self, radix: 16, uppercase: true) }
}

/// Counts lines that end with LF, CR LF or CR.
package struct LineCounter: Sendable {
    /// The line number of the next byte, starting at 1.
    package private(set) var line = 1
    private var isAfterReturn = false

    package init() {}

    package mutating func scan(_ byte: UInt8) {
        if byte == .carriageReturn || (byte == .lineFeed && !isAfterReturn) { line += 1 }
        isAfterReturn = byte == .carriageReturn
    }
}

/// Finds UTF-8 characters in arbitrary bytes.
package enum UTF8Text {
    /// The result of decoding one UTF-8 character at a position in a byte array.
    package enum Character: Equatable {
        /// A valid character, with its length in bytes.
        case whole(Int)
        /// The start of a valid character that is truncated by the end of the array.
        case cutOff
        /// A byte sequence that is not valid UTF-8.
        case none
    }

    /// The byte order mark, which some programs write in front of a text.
    package static let mark: [UInt8] = [0xEF, 0xBB, 0xBF]

    /// Whether there is a byte order mark anywhere in the bytes.
    package static func hasMark(_ bytes: [UInt8]) -> Bool {
        bytes.indices.contains { bytes[$0] == 0xEF && bytes[$0...].starts(with: mark) }
    }

    /// Returns the length in bytes of the control character at `start`, or `nil` if there is none. Control characters
    /// are those of ASCII, and U+0080 to U+009F.
    package static func controlLength(at start: Int, in bytes: [UInt8]) -> Int? {
        if bytes[start].isControl { return 1 }
        return bytes[start] == 0xC2 && start + 1 < bytes.count && (0x80...0x9F).contains(bytes[start + 1]) ? 2 : nil
    }

    package static func character(at start: Int, in bytes: [UInt8]) -> Character {
        let (count, second): (Int, ClosedRange<UInt8>)
        switch bytes[start] {
        case 0x00...0x7F: return .whole(1)
        case 0xC2...0xDF: (count, second) = (2, 0x80...0xBF)
        case 0xE0: (count, second) = (3, 0xA0...0xBF)
        case 0xED: (count, second) = (3, 0x80...0x9F)
        case 0xE1...0xEF: (count, second) = (3, 0x80...0xBF)
        case 0xF0: (count, second) = (4, 0x90...0xBF)
        case 0xF1...0xF3: (count, second) = (4, 0x80...0xBF)
        case 0xF4: (count, second) = (4, 0x80...0x8F)
        default: return .none
        }
        for offset in 1..<count {
            guard start + offset < bytes.count else { return .cutOff }
            guard (offset == 1 ? second : 0x80...0xBF).contains(bytes[start + offset]) else { return .none }
        }
        return .whole(count)
    }

    /// Whether `bytes` is entirely valid UTF-8.
    package static func isValid(_ bytes: [UInt8]) -> Bool {
        String(validating: bytes, as: UTF8.self) != nil
    }
}

extension UnsafeRawBufferPointer {
    /// The bytes as lower-case hexadecimal digits.
    package var hexadecimal: String {
        String(unsafeUninitializedCapacity: 2 * count) { digits in
            func digit(_ value: UInt8) -> UInt8 { value + (value < 10 ? UInt8(ascii: "0") : UInt8(ascii: "a") - 10) }
            for (position, byte) in enumerated() {
                (digits[2 * position], digits[2 * position + 1]) = (digit(byte >> 4), digit(byte & 15))
            }
            return 2 * count
        }
    }
}
