import Foundation
import SwiftProtobuf

/// Converts requests from JSON to protobuf.
enum JSONRequest {
    /// Splits a request body into its top-level JSON objects. An empty body yields one empty object.
    static func split(_ body: [UInt8]) throws -> [[UInt8]] {
        var objects: [[UInt8]] = []
        var (start, depth, isInString, isEscaped) = (0, 0, false, false)
        var values = 0
        for (position, byte) in body.enumerated() {
            switch Unicode.Scalar(byte) {
            case _ where isEscaped: isEscaped = false
            case "\\": isEscaped = true
            case "\"": isInString.toggle()
            case _ where isInString: break
            case ",", ":":
                values += 1
                guard values <= RequestLimits.jsonValues else {
                    throw EtcdError(
                        .invalidArgument, "the body has more than \(RequestLimits.jsonValues) names and values")
                }
            case "{", "[":
                values += 1
                guard objects.count < RequestLimits.jsonMessages else {
                    throw EtcdError(.invalidArgument, "the body has more than \(RequestLimits.jsonMessages) requests")
                }
                depth += 1
                if depth > RequestLimits.depth { throw RequestLimits.tooDeep }
            case "}", "]":
                depth -= 1
                guard depth >= 0 else { throw EtcdError(.invalidArgument, "the body is not JSON at byte \(position)") }
                if depth == 0 { objects.append(Array(body[exchange(&start, with: position + 1)...position])) }
            default: break
            }
        }
        guard body[start...].allSatisfy(" \t\r\n".utf8.contains) else {
            throw EtcdError(.invalidArgument, "the body has no complete JSON object from byte \(start) on")
        }
        return objects.isEmpty ? [Array("{}".utf8)] : objects
    }

    /// Converts one JSON request to protobuf, ignoring unknown fields.
    ///
    /// The request is first parsed strictly. The parser's option to ignore unknown fields also ignores unknown enum
    /// names, which would turn a misspelt `GRAETER` into a comparison for `EQUAL`.
    static func encode(_ text: [UInt8], as type: any Message.Type) throws -> Encoded {
        let json = text.contains(UInt8(ascii: "\\")) ? withPlainBase64(text) : text
        if let message = try? type.init(checkedJSON: json) { return try message.encoded() }
        do {
            var options = JSONDecodingOptions()
            options.ignoreUnknownFields = true
            let parsed = Result { try type.init(checkedJSON: json, options: options) }
            var search = FaultSearch(type: type, isParsed: (try? parsed.get()) != nil)
            try search.check(JSONSerialization.jsonObject(with: Data(json)), at: []) { $0 }
            return try parsed.get().encoded()
        } catch let error as JSONDecodingError {
            throw EtcdError(.invalidArgument, "the body is not a valid \(type.protoMessageName): \(error)")
        } catch {
            throw error as? EtcdError ?? EtcdError(.invalidArgument, "the body is not JSON")
        }
    }

    /// Resolves JSON escapes of base64 characters, such as Gson's escape for `=`, because the protobuf parser decodes
    /// base64 from the raw text. Escaped line breaks become spaces, which the parser skips.
    private static func withPlainBase64(_ json: [UInt8]) -> [UInt8] {
        var (plain, rest, isInString) = ([UInt8](), json[...], false)
        plain.reserveCapacity(json.count)
        while let byte = rest.popFirst() {
            if byte == UInt8(ascii: "\"") { isInString.toggle() }
            guard isInString, byte == UInt8(ascii: "\\"), let kind = rest.popFirst() else {
                plain.append(byte)
                continue
            }
            let digits = rest.prefix(kind == UInt8(ascii: "u") ? 4 : 0)
            let code = digits.starts(with: "00".utf8) ? UInt8(String(decoding: digits, as: UTF8.self), radix: 16) : nil
            if code != nil { rest = rest.dropFirst(4) }
            switch (Unicode.Scalar(kind), code.map(Unicode.Scalar.init)) {
            case ("n", _), ("r", _), (_, "\n"), (_, "\r"):
                // Drop a line break at the start of a string, because the parser rejects base64 that consists only of
                // spaces.
                if plain.last != UInt8(ascii: "\"") { plain.append(UInt8(ascii: " ")) }
            case (_, let sign?) where ("+"..."z").contains(sign) && sign != "\\": plain.append(UInt8(ascii: sign))
            default: plain += [byte, kind] + (code == nil ? [] : digits)
            }
        }
        return plain
    }
}
