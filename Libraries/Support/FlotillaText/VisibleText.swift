/// Makes user-supplied text safe for logs and terminals. An unescaped control character could forge a log line, or send
/// a command to the terminal.
///
/// Unlike `EscapedText`, the result is only for display and cannot be decoded. Backslashes are not escaped, so text
/// without control characters is unchanged.
package enum VisibleText {
    /// Returns the text as one line, with control characters replaced by escapes such as `\n`, `\r`, `\t` and `\x1B`.
    package static func line(_ text: String) -> String {
        String(decoding: escaped(Array(text.utf8), keeping: []), as: UTF8.self)
    }

    /// Escapes control characters and invalid UTF-8 in `bytes`, but keeps line feeds and tabs.
    package static func lines(_ bytes: [UInt8]) -> [UInt8] { escaped(bytes, keeping: [.lineFeed, .tab]) }

    /// Escapes the control characters that JSON allows unescaped in a string. The JSON must be a single line.
    package static func json(_ json: [UInt8]) -> [UInt8] {
        guard json.contains(where: { $0 == 0x7F || $0 == 0xC2 }) else { return json }
        var text: [UInt8] = []
        var position = 0
        while position < json.count {
            if let count = UTF8Text.controlLength(at: position, in: json) {
                // The last UTF-8 byte of a control character equals its code point.
                text += "\\u00\(json[position + count - 1].hexadecimal)".utf8
                position += count
            } else {
                text.append(json[position])
                position += 1
            }
        }
        return text
    }

    private static func escaped(_ bytes: [UInt8], keeping kept: [UInt8]) -> [UInt8] {
        var text: [UInt8] = []
        text.reserveCapacity(bytes.count)
        var position = 0
        while position < bytes.count {
            if case .whole(let count) = UTF8Text.character(at: position, in: bytes),
                UTF8Text.controlLength(at: position, in: bytes) == nil || kept.contains(bytes[position])
            {
                text += bytes[position..<position + count]
                position += count
            } else {
                text += EscapedText.control(bytes[position])
                position += 1
            }
        }
        return text
    }
}
