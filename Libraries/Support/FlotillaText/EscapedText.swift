/// Encodes bytes as one line of text. Bytes that would be invisible or misread are replaced by the backslash escapes
/// `\n`, `\r`, `\t`, `\\` and, for any byte, `\xFF`. A backslash before a character other than a letter stands for that
/// character.
package enum EscapedText {
    /// Where the text will be written.
    package enum Place: Sendable {
        case line
        /// A cell of a table. Additional escapes prevent a spreadsheet from interpreting the text as a formula or a
        /// date, and from trimming spaces.
        case cell
        /// The first cell of a row. Even plain negative numbers are escaped here, because a spreadsheet that expects a
        /// different separator reads the whole row into this cell.
        case firstCell
    }

    /// Appends the escaped form of the bytes.
    package static func append(_ bytes: [UInt8], for place: Place = .line, to text: inout [UInt8]) {
        let isCell = place != .line
        let isNumber = place == .cell && bytes.isPlainNumber
        let converted = isCell ? bytes.convertedPosition : nil
        var beginsCell = isCell
        var position = 0
        while position < bytes.count {
            let byte = bytes[position]
            if !beginsCell, position != converted, byte.needsNoEscape {
                let limit = converted.flatMap { $0 > position ? $0 : nil } ?? bytes.count
                let end = bytes[position..<limit].firstIndex { !$0.needsNoEscape } ?? limit
                text += bytes[position..<end]
                position = end
                continue
            }
            guard case .whole(let count) = UTF8Text.character(at: position, in: bytes),
                !isHidden(at: position, in: bytes)
            else {
                text += control(byte)
                position += 1
                continue
            }
            let isAtEnd = position == 0 || position == bytes.count - 1
            let isConverted = position == converted
            if (isCell && byte == .space && isAtEnd) || (isConverted && !byte.isDigit) {
                text += control(byte)
                position += 1
                continue
            }
            let beginsFormula = beginsCell && !isNumber && beginsFormula(at: position, in: bytes)
            if byte == .backslash || isConverted || beginsFormula { text.append(.backslash) }
            text += bytes[position..<position + count]
            // Treat the text after a semicolon as the start of a cell. A spreadsheet may use semicolons as separators,
            // and skip the spaces and quotes that follow them.
            beginsCell = isCell && (byte == .semicolon || (beginsCell && (byte == .space || byte == .quote)))
            position += count
        }
    }

    /// Returns the bytes that an escaped text stands for; `nil` if it has an invalid escape.
    package static func decode(_ text: [UInt8]) -> [UInt8]? {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(text.count)
        var rest = text[...]
        while let byte = rest.popFirst() {
            guard byte == .backslash else {
                bytes.append(byte)
                continue
            }
            switch rest.popFirst() {
            case UInt8(ascii: "n"): bytes.append(.lineFeed)
            case UInt8(ascii: "r"): bytes.append(.carriageReturn)
            case UInt8(ascii: "t"): bytes.append(.tab)
            case UInt8(ascii: "x"):
                guard let high = rest.popFirst()?.digit, let low = rest.popFirst()?.digit else { return nil }
                bytes.append(high << 4 | low)
            case let other? where !other.isLetter: bytes.append(other)
            default: return nil
            }
        }
        return bytes
    }

    /// Returns the backslash escape sequence for a byte.
    static func control(_ byte: UInt8) -> String.UTF8View {
        switch byte {
        case .lineFeed: "\\n".utf8
        case .carriageReturn: "\\r".utf8
        case .tab: "\\t".utf8
        default: "\\x\(byte.hexadecimal)".utf8
        }
    }

    /// Whether the character at `position` is a control character, which a terminal would interpret, or a byte order
    /// mark, which an editor would remove.
    private static func isHidden(at position: Int, in bytes: [UInt8]) -> Bool {
        UTF8Text.controlLength(at: position, in: bytes) != nil || bytes[position...].starts(with: UTF8Text.mark)
    }

    /// Whether a spreadsheet would treat a cell that begins with the character at `position` as a formula. This
    /// includes the full-width forms of `=`, `+`, `-` and `@`.
    private static func beginsFormula(at position: Int, in bytes: [UInt8]) -> Bool {
        let wide: [[UInt8]] = [[0xEF, 0xBC, 0x9D], [0xEF, 0xBC, 0x8B], [0xEF, 0xBC, 0x8D], [0xEF, 0xBC, 0xA0]]
        return "=+-@".utf8.contains(bytes[position]) || wide.contains { bytes[position...].starts(with: $0) }
    }
}

extension UInt8 {
    /// The value of a hexadecimal digit.
    fileprivate var digit: UInt8? {
        switch self {
        case UInt8(ascii: "0")...UInt8(ascii: "9"): self - UInt8(ascii: "0")
        case UInt8(ascii: "A")...UInt8(ascii: "F"): self - UInt8(ascii: "A") + 10
        case UInt8(ascii: "a")...UInt8(ascii: "f"): self - UInt8(ascii: "a") + 10
        default: nil
        }
    }

    /// Whether the byte is an ASCII character that is copied unchanged in the middle of a cell, and does not affect
    /// the next character.
    fileprivate var needsNoEscape: Bool { self > .space && self < 0x7F && self != .backslash && self != .semicolon }

    fileprivate var isLetter: Bool { (UInt8(ascii: "a")...UInt8(ascii: "z")).contains(self | 0x20) }
}
