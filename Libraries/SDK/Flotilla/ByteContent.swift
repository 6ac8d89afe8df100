import FlotillaMachines
import Foundation
import NIOCore

/// A stored value that you can read as text, data or JSON.
public protocol ByteContent {
    /// The stored bytes.
    var content: ByteBuffer { get }
}

extension ByteContent {
    /// The bytes as text. Invalid UTF-8 is replaced with U+FFFD.
    public var string: String { String(buffer: content) }

    /// The bytes as `Data`.
    public var data: Data { Data(content.readableBytesView) }

    /// Decodes the bytes as JSON.
    ///
    /// - Throws: `DecodingError` if the bytes are not valid JSON for the type.
    public func json<Value: Decodable>(_ type: Value.Type = Value.self) throws -> Value {
        try JSONDecoder().decode(type, from: data)
    }
}

extension KeyValue.Item: ByteContent {
    /// The item's value.
    public var content: ByteBuffer { value }
}

extension Tree.Item: ByteContent {
    /// The item's value.
    public var content: ByteBuffer { value }
}

extension KeyValue.Key {
    /// The key as text. Invalid UTF-8 is replaced with U+FFFD.
    public var string: String { String(decoding: bytes, as: UTF8.self) }
}

extension ByteBuffer {
    /// Encodes a value as JSON. Object keys are sorted, so that equal values produce equal bytes.
    ///
    /// - Throws: `EncodingError`.
    init(json value: some Encodable) throws {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        self.init(bytes: try encoder.encode(value))
    }
}
