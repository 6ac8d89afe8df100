import Foundation
import NIOCore

/// A JSON object of a request. Values are decoded when they are read, so an oversized list is refused undecoded.
struct Parameters: Decodable {
    private struct Name: CodingKey {
        let stringValue: String
        var intValue: Int? { nil }

        init(stringValue: String) { self.stringValue = stringValue }
        init?(intValue: Int) { nil }
    }

    private let container: KeyedDecodingContainer<Name>

    init(from decoder: any Decoder) throws { container = try decoder.container(keyedBy: Name.self) }

    init(json: ByteBuffer) throws(SQSError) {
        do { self = try JSONDecoder().decode(Self.self, from: json.withUnsafeReadableBytes { Data($0) }) } catch {
            throw SQSError(.serialization, "The request's body is not a JSON object.")
        }
    }

    var names: [String] { container.allKeys.map(\.stringValue).sorted() }

    func text(_ name: String) throws(SQSError) -> String? {
        try reading(name) { try container.decodeIfPresent(String.self, forKey: $0) }
    }

    /// Returns a text that must be present and not empty.
    func required(_ name: String) throws(SQSError) -> String {
        guard let text = try text(name), !text.isEmpty else { throw SQSError(missing: name) }
        return text
    }

    func number(_ name: String, in range: ClosedRange<Int>) throws(SQSError) -> Int? {
        let number = try reading(name) { try container.decodeIfPresent(Int.self, forKey: $0) }
        guard let number, !range.contains(number) else { return number }
        throw SQSError(
            invalid: name, number, reason: "Must be between \(range.lowerBound) and \(range.upperBound), if provided.")
    }

    func object(_ name: String) throws(SQSError) -> Parameters? {
        try reading(name) { try container.decodeIfPresent(Parameters.self, forKey: $0) }
    }

    /// Returns a map of up to 100 texts, which is empty if it is absent.
    func texts(_ name: String) throws(SQSError) -> [String: String] {
        guard let map = try object(name) else { return [:] }
        guard map.container.allKeys.count <= 100 else {
            throw SQSError(.invalidParameterValue, "The parameter \(name) has more than 100 entries.")
        }
        var texts: [String: String] = [:]
        for key in map.names {
            guard let text = try map.text(key) else { throw SQSError(.invalidParameterValue, "\(name) contains null.") }
            texts[key] = text
        }
        return texts
    }

    /// Returns a list, which is empty if it is absent.
    ///
    /// - Parameter tooLong: Returns the error for a list with the given number of elements, which exceeds `limit`.
    func list<Element: Decodable>(
        _ name: String, limit: Int = 100, tooLong: ((Int) -> SQSError)? = nil
    ) throws(SQSError) -> [Element] {
        try reading(name) { key in
            guard container.contains(key), try !container.decodeNil(forKey: key) else { return [] }
            var list = try container.nestedUnkeyedContainer(forKey: key)
            let count = list.count ?? 0
            guard count <= limit else {
                throw tooLong?(count)
                    ?? SQSError(.invalidParameterValue, "The parameter \(name) has more than \(limit) entries.")
            }
            return try (0..<count).map { _ in try list.decode(Element.self) }
        }
    }

    private func reading<Value>(_ name: String, _ read: (Name) throws -> Value) throws(SQSError) -> Value {
        do { return try read(Name(stringValue: name)) } catch {
            throw error as? SQSError
                ?? SQSError(.serialization, "The parameter \(quoting: name) has the wrong type, or is not Unicode.")
        }
    }
}
