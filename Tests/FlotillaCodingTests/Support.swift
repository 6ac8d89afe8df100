import FlotillaCoding
import FlotillaWire
import NIOCore
import Testing

/// The self-described CBOR tag, with which every encoded `FlotillaCodable` value starts.
let mark: [UInt8] = [0xd9, 0xd9, 0xf7]

func bytes(of value: some FlotillaCodable) -> [UInt8] {
    var buffer = ByteBuffer()
    value.encode(into: &buffer)
    return Array(buffer.readableBytesView)
}

/// Decodes a value and skips unknown fields, as a client decodes replies.
func read<Value: FlotillaCodable>(_ type: Value.Type = Value.self, from bytes: [UInt8]) throws(WireError) -> Value {
    var reader = WireReader(ByteBuffer(bytes: bytes))
    return try Value(from: &reader)
}

/// Decodes a value and rejects unknown fields, as a state machine decodes commands.
func readStrictly<Value: FlotillaCodable>(
    _ type: Value.Type = Value.self, from bytes: [UInt8]
) throws(WireError) -> Value {
    var reader = WireReader(ByteBuffer(bytes: bytes))
    return try Value(strictlyFrom: &reader)
}

/// Parses pairs of hexadecimal digits into bytes, ignoring spaces.
func bytes(inHexadecimal text: String) -> [UInt8] {
    let digits = Array(text.filter { $0 != " " })
    return stride(from: 0, to: digits.count - 1, by: 2).compactMap { UInt8(String(digits[$0...$0 + 1]), radix: 16) }
}

/// Expects `body` to throw a `FlotillaError` whose description contains all of `texts`.
func expectError(naming texts: String..., at place: SourceLocation = #_sourceLocation, _ body: () throws -> Void) {
    let error = #expect(throws: FlotillaError.self, sourceLocation: place) { try body() }
    for text in texts {
        #expect(error?.description.contains(text) == true, "\(String(describing: error))", sourceLocation: place)
    }
}
