import Foundation
import NIOCore

/// The body of a response.
enum JSON: Encodable, Sendable, ExpressibleByDictionaryLiteral {
    case text(String)
    case number(Int)
    case flag(Bool)
    case list([JSON])
    /// Members whose value is `nil` are omitted.
    case object([(String, JSON?)])

    struct Name: CodingKey {
        let stringValue: String
        var intValue: Int? { nil }

        init(stringValue: String) { self.stringValue = stringValue }
        init?(intValue: Int) { nil }
    }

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

    func encode(to encoder: any Encoder) throws {
        switch self {
        case .text(let text): try text.encode(to: encoder)
        case .number(let number): try number.encode(to: encoder)
        case .flag(let flag): try flag.encode(to: encoder)
        case .list(let elements): try elements.encode(to: encoder)
        case .object(let members):
            var container = encoder.container(keyedBy: Name.self)
            for case (let name, let value?) in members {
                // Most members are texts, for which the encoder has a faster method.
                if case .text(let text) = value {
                    try container.encode(text, forKey: Name(stringValue: name))
                } else {
                    try container.encode(value, forKey: Name(stringValue: name))
                }
            }
        }
    }

    func encoded() throws -> ByteBuffer {
        let encoder = JSONEncoder()
        encoder.outputFormatting = .withoutEscapingSlashes
        return try encoder.encode(self).withUnsafeBytes { ByteBuffer(bytes: $0) }
    }
}
