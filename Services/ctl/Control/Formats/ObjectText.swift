import FlotillaText
import Foundation

/// Reads and writes a key-value pair as a JSON object: `{"key":"a","value":"1"}`. Bytes that are not UTF-8 are written
/// in Base64, as `key_base64` and `value_base64`.
enum ObjectText {
    private struct Fields: Decodable {
        var key: String?
        var key_base64: Data?
        var value: String?
        var value_base64: Data?
    }

    private static let decoder = JSONDecoder()
    private static let encoder = {
        let encoder = JSONEncoder()
        encoder.outputFormatting = .withoutEscapingSlashes
        return encoder
    }()

    private static let usedNames = ["key", "key_base64", "value", "value_base64"].map { Array($0.utf8) }

    /// Parses one JSON object into a record.
    ///
    /// - Parameter notes: receives a note for each field that is ignored.
    static func read(_ object: [UInt8], line: Int, notes: inout FileNotes) throws(FileFinding) -> FileRecord {
        let fields: Fields
        do { fields = try decoder.decode(Fields.self, from: Data(object)) } catch {
            throw FileFinding(line: line, reason(error))
        }
        try check(names(in: object), line: line, notes: &notes)
        guard fields.key == nil || fields.key_base64 == nil else {
            throw FileFinding(line: line, "the object has both 'key' and 'key_base64'")
        }
        guard fields.value == nil || fields.value_base64 == nil else {
            throw FileFinding(line: line, "the object has both 'value' and 'value_base64'")
        }
        guard let key = fields.key.map({ Array($0.utf8) }) ?? fields.key_base64.map({ Array($0) }) else {
            throw FileFinding(line: line, "the object has no 'key'")
        }
        guard let value = fields.value.map({ Array($0.utf8) }) ?? fields.value_base64.map({ Array($0) }) else {
            throw FileFinding(line: line, "the object has no 'value'")
        }
        return try FileRecord(line: line, key: key, value: value)
    }

    private static func check(_ names: [[UInt8]], line: Int, notes: inout FileNotes) throws(FileFinding) {
        for (position, name) in names.enumerated() {
            var text: String { String(decoding: name, as: UTF8.self).shortened }
            if !usedNames.contains(name) {
                notes.add(line: line, "the field '\(text)' is left out")
            } else if names[..<position].contains(name) {
                throw FileFinding(line: line, "the object has '\(text)' twice")
            }
        }
    }

    /// Returns the top-level field names of a valid JSON object, including duplicates, which `JSONDecoder` does not
    /// report.
    private static func names(in object: [UInt8]) -> [[UInt8]] {
        var names: [[UInt8]] = []
        var (depth, isInString, isEscaped) = (0, false, false)
        // The positions of the quotes around the last string.
        var (start, end) = (0, 0)
        for (position, byte) in object.enumerated() {
            if isInString {
                if !isEscaped, byte == .quote { (isInString, end) = (false, position) }
                isEscaped = !isEscaped && byte == .backslash
                continue
            }
            switch byte {
            case .quote: (isInString, start) = (true, position)
            case .openingBrace: depth += 1
            case UInt8(ascii: "}"): depth -= 1
            case UInt8(ascii: ":") where depth == 1 && start < end: names.append(unquoted(object[start...end]))
            default: break
            }
        }
        return names
    }

    /// Removes the quotes from a field name and resolves its escapes. Decoding the name cannot fail, because the
    /// decoder has already accepted the whole object.
    private static func unquoted(_ text: ArraySlice<UInt8>) -> [UInt8] {
        guard text.contains(.backslash), let plain = try? decoder.decode(String.self, from: Data(text)) else {
            return Array(text.dropFirst().dropLast())
        }
        return Array(plain.utf8)
    }

    private static func reason(_ error: any Error) -> String {
        switch error {
        case DecodingError.typeMismatch(_, let context):
            "'\(context.codingPath.last?.stringValue ?? "")' is not a string; put it in quotes"
        case DecodingError.dataCorrupted(let context):
            context.codingPath.last.map { "'\($0.stringValue)' is not valid Base64" } ?? "is not valid JSON"
        default: "is not valid JSON"
        }
    }

    static func append(key: [UInt8], value: [UInt8], to text: inout [UInt8]) {
        text.append(.openingBrace)
        append("key", key, to: &text)
        text.append(.comma)
        append("value", value, to: &text)
        text.append(UInt8(ascii: "}"))
    }

    private static func append(_ name: String, _ bytes: [UInt8], to text: inout [UInt8]) {
        // Every string can be encoded, and Base64 would lose nothing.
        guard let string = String(validating: bytes, as: UTF8.self), let quoted = try? encoder.encode(string) else {
            text += "\"\(name)_base64\":\"\(Data(bytes).base64EncodedString())\"".utf8
            return
        }
        text += "\"\(name)\":".utf8
        text += VisibleText.json(Array(quoted))
    }
}
