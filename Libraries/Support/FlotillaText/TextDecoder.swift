/// The character encoding of a text file.
package enum TextEncoding: Equatable, Sendable {
    case utf8
    case utf16(isBigEndian: Bool)
    /// Code page 1252, which Windows calls "ANSI" in Western Europe and the Americas.
    case windows1252
}

/// Converts text that arrives in chunks to UTF-8, and removes any leading byte order mark.
package struct TextDecoder: Sendable {
    /// The Unicode code points of the bytes 0x80 to 0x9F in code page 1252, with 0 for unassigned bytes.
    private static let windows1252: [UInt16] = [
        0x20AC, 0, 0x201A, 0x0192, 0x201E, 0x2026, 0x2020, 0x2021, 0x02C6, 0x2030, 0x0160, 0x2039, 0x0152, 0, 0x017D, 0,
        0, 0x2018, 0x2019, 0x201C, 0x201D, 0x2022, 0x2013, 0x2014, 0x02DC, 0x2122, 0x0161, 0x203A, 0x0153, 0, 0x017E,
        0x0178,
    ]

    private let encoding: TextEncoding
    private var lines = LineCounter()
    /// The bytes of an incomplete UTF-16 character at the end of the previous chunk.
    private var rest: [UInt8] = []
    /// The first decoded bytes, held back until there are enough to check for a byte order mark. `nil` after that
    /// check.
    private var start: [UInt8]? = []

    package init(_ encoding: TextEncoding) { self.encoding = encoding }

    /// Decodes the next chunk of input, and returns the UTF-8 text that is complete so far.
    ///
    /// - Parameter isLast: Whether this chunk is the end of the file.
    package mutating func decode(_ piece: [UInt8], isLast: Bool) throws(FileFinding) -> [UInt8] {
        let text =
            switch encoding {
            case .utf8: piece
            case .utf16(let isBigEndian): try utf16(piece, isBigEndian: isBigEndian, isLast: isLast)
            case .windows1252: try windows1252(piece)
            }
        guard let start else { return text }
        let first = start + text
        guard first.count >= UTF8Text.mark.count || isLast else {
            self.start = first
            return []
        }
        self.start = nil
        return first.starts(with: UTF8Text.mark) ? Array(first.dropFirst(UTF8Text.mark.count)) : first
    }

    private mutating func windows1252(_ piece: [UInt8]) throws(FileFinding) -> [UInt8] {
        var text: [UInt8] = []
        text.reserveCapacity(piece.count + piece.count / 8)
        for byte in piece {
            lines.scan(byte)
            switch byte {
            case 0x00...0x7F: text.append(byte)
            case 0x80...0x9F:
                let code = Self.windows1252[Int(byte - 0x80)]
                guard code > 0, let scalar = Unicode.Scalar(code) else {
                    throw FileFinding(line: lines.line, "is neither UTF-8 nor code page 1252; save the file as UTF-8")
                }
                text += scalar.utf8
            default:
                text.append(0xC0 | byte >> 6)
                text.append(0x80 | byte & 0x3F)
            }
        }
        return text
    }

    private mutating func utf16(
        _ piece: [UInt8], isBigEndian: Bool, isLast: Bool
    ) throws(FileFinding) -> [UInt8] {
        let bytes = rest + piece
        func unit(at position: Int) -> UInt32? {
            guard position + 1 < bytes.count else { return nil }
            let (first, second) = (UInt32(bytes[position]), UInt32(bytes[position + 1]))
            return isBigEndian ? first << 8 | second : second << 8 | first
        }
        var text: [UInt8] = []
        text.reserveCapacity(bytes.count)
        var position = 0
        while var code = unit(at: position) {
            var byteCount = 2
            if (0xD800..<0xDC00).contains(code) {
                guard let second = unit(at: position + 2) else { break }
                if (0xDC00..<0xE000).contains(second) {
                    code = 0x10000 + (code - 0xD800) << 10 + (second - 0xDC00)
                    byteCount = 4
                }
            }
            guard let scalar = Unicode.Scalar(code) else {
                throw FileFinding(line: lines.line, "half a character of UTF-16; save the file as UTF-8")
            }
            text += scalar.utf8
            lines.scan(UInt8(exactly: code) ?? 0)
            position += byteCount
        }
        rest = Array(bytes[position...])
        guard !isLast || rest.isEmpty else {
            throw FileFinding(line: lines.line, "the file ends in the middle of a character of UTF-16")
        }
        return text
    }
}
