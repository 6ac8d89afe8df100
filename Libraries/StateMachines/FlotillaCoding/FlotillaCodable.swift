import FlotillaMachine
import FlotillaWire
import NIOCore

/// A value that `Codable` encodes: a command, reply, query, answer or message of a state machine.
///
/// ```swift
/// enum Command: FlotillaCodable { case hold(String, by: String), buy(String, by: String) }
/// ```
///
/// Values are encoded as deterministic CBOR (RFC 8949, section 4.2.1), which includes the names of cases and fields.
/// Commands stay in the Raft log, so never remove or rename any part of a command, and make new fields of a command
/// optional. A command must decode every field that it encodes: write a constant such as `let kind = "invoice"` as a
/// computed property.
///
/// Equal values have equal encodings, including sets and dictionaries, with these exceptions:
///
/// - A handwritten `encode(to:)` must sort any other unordered collection.
/// - A wrapper that is generic, or whose file does not import this module, must pass a set or a dictionary to
///   `singleValueContainer()` instead of calling the collection's `encode(to:)`.
/// - Numbers and strings are not normalised. The encodings of 0.0 and -0.0 differ, as do those of two Unicode
///   representations of the same character.
///
/// A field of type `T??` preserves `.some(nil)`. In an array or as a whole reply, `.some(nil)` is decoded as `nil`.
///
/// A value can be nested at most 64 levels deep. Each struct, class or collection is one level, and each enum without raw
/// values is two levels. If a value exceeds the limit or its `encode(to:)` throws, the request fails with `malformed`.
public protocol FlotillaCodable: WireCodable, Codable {
    /// Decodes a value, and throws if the encoding contains a field or an element that the type does not decode.
    ///
    /// Commands are decoded with this initialiser, because a member that skipped an unknown field would diverge from the
    /// members with newer code. Implement it if you implement `encode(into:)` and `init(from:)` yourself.
    init(strictlyFrom reader: inout WireReader) throws(WireError)
}

extension FlotillaCodable {
    /// Appends the value's encoding to a buffer, or a marker that every decoder rejects if the value cannot be encoded.
    public func encode(into buffer: inout ByteBuffer) { CodedValue.append(self, to: &buffer) }

    /// Decodes a value and skips unknown fields, except in a query, where an unknown field is an error.
    public init(from reader: inout WireReader) throws(WireError) {
        self = try CodedValue.read(from: &reader, strictly: false)
    }

    /// Decodes a value, and throws if the encoding contains a field or an element that the type does not decode.
    public init(strictlyFrom reader: inout WireReader) throws(WireError) {
        self = try CodedValue.read(from: &reader, strictly: true)
    }
}
