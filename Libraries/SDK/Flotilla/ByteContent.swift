import FlotillaMachines
import Foundation
import NIOCore

/// Something that was stored as bytes, and can be read as what it was before.
public protocol ByteContent {
    /// The bytes.
    var content: ByteBuffer { get }
}

extension ByteContent {
    /// The bytes as text; what is no UTF-8 shows as replacement characters.
    public var string: String { String(buffer: content) }

    /// The bytes as `Data`.
    public var data: Data { Data(content.readableBytesView) }

    /// Reads the bytes as JSON.
    ///
    /// - Throws: `DecodingError` when they are none, or none of this type.
    public func json<Value: Decodable>(_ type: Value.Type = Value.self) throws -> Value {
        try JSONDecoder().decode(type, from: data)
    }
}

extension KeyValue.Item: ByteContent {
    public var content: ByteBuffer { value }
}

extension Tree.Item: ByteContent {
    public var content: ByteBuffer { value }
}

extension KeyValue.Key {
    /// The key as text; what is no UTF-8 shows as replacement characters.
    public var string: String { String(decoding: bytes, as: UTF8.self) }
}

extension ByteBuffer {
    /// A value as JSON. Equal values give equal bytes.
    ///
    /// - Throws: `EncodingError`.
    init(json value: some Encodable) throws {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        self.init(bytes: try encoder.encode(value))
    }
}
