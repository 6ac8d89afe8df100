import FlotillaText
import NIOCore

/// The body of a response. It writes itself, because `JSONEncoder` costs more than the rest of a batch request.
enum JSON: Sendable, ExpressibleByDictionaryLiteral {
    case text(String)
    case number(Int)
    case flag(Bool)
    case list([JSON])
    /// Members whose value is `nil` are omitted.
    case object([(String, JSON?)])

    init(dictionaryLiteral members: (String, JSON?)...) { self = .object(members) }

    /// Returns `nil` for an empty list, because Amazon omits those.
    init?(unlessEmpty elements: [JSON]) {
        if elements.isEmpty { return nil }
        self = .list(elements)
    }

    /// Returns `nil` for an empty map, because Amazon omits those.
    init?(unlessEmpty texts: [String: String]) {
        if texts.isEmpty { return nil }
        self = .object(texts.map { ($0.key, .text($0.value)) })
    }

    /// The JSON text, with the members of objects in their given order.
    var encoded: ByteBuffer {
        var buffer = ByteBufferAllocator().buffer(capacity: 256)
        write(to: &buffer)
        return buffer
    }

    private func write(to buffer: inout ByteBuffer) {
        var isFirst = true
        func separate() { if !exchange(&isFirst, with: false) { buffer.writeStaticString(",") } }
        switch self {
        case .text(let text): Self.write(text, to: &buffer)
        case .number(let number): buffer.writeString(String(number))
        case .flag(let flag): buffer.writeString(String(flag))
        case .list(let elements):
            buffer.writeStaticString("[")
            for element in elements {
                separate()
                element.write(to: &buffer)
            }
            buffer.writeStaticString("]")
        case .object(let members):
            buffer.writeStaticString("{")
            for case (let name, let value?) in members {
                separate()
                Self.write(name, to: &buffer)
                buffer.writeStaticString(":")
                value.write(to: &buffer)
            }
            buffer.writeStaticString("}")
        }
    }

    private static func write(_ text: consuming String, to buffer: inout ByteBuffer) {
        buffer.writeStaticString("\"")
        text.withUTF8 { bytes in
            var rest = UnsafeRawBufferPointer(bytes)[...]
            while let end = rest.firstIndex(where: { $0 < 0x20 || $0 == UInt8(ascii: "\"") || $0 == UInt8(ascii: "\\") }
            ) {
                buffer.writeBytes(UnsafeRawBufferPointer(rebasing: rest[..<end]))
                switch Unicode.Scalar(rest[end]) {
                case "\"": buffer.writeStaticString(#"\""#)
                case "\\": buffer.writeStaticString(#"\\"#)
                case "\n": buffer.writeStaticString(#"\n"#)
                case "\r": buffer.writeStaticString(#"\r"#)
                case "\t": buffer.writeStaticString(#"\t"#)
                default: buffer.writeString(#"\u00"# + rest[end].hexadecimal)
                }
                rest = rest[(end + 1)...]
            }
            buffer.writeBytes(UnsafeRawBufferPointer(rebasing: rest))
        }
        buffer.writeStaticString("\"")
    }
}
