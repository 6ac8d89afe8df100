import FlotillaWire
import NIOCore

/// A value that `Codable` encodes: a command, reply, query, answer or message of a state machine.
///
/// ```swift
/// enum Command: FlotillaCodable { case hold(String, by: String), buy(String, by: String) }
/// ```
///
/// The bytes are deterministic CBOR (RFC 8949, section 4.2.1) with the tag for CBOR in front. They contain the names of cases and
/// fields, and commands stay in logs. So never remove or rename anything of a command, and make fields optional that you add later.
///
/// Equal values give equal bytes, sets and dictionaries included. If your own `encode(to:)` writes another collection that has no
/// order, it must sort it. A wrapper that is generic, or whose file does not import this module, must pass a set or a dictionary to
/// `singleValueContainer()` and not call its `encode(to:)`. Numbers and strings keep their bits: 0.0 and -0.0 are equal but have different bytes, and so have two
/// spellings of one character.
///
/// A field of type `T??` keeps `.some(nil)`. Outside a field, as in a list or as a whole reply, `Codable` reads it as `nil`.
///
/// If `encode(to:)` throws, or the value is nested in more than 64 levels, it gets bytes that no reader accepts. The caller then
/// gets the error `malformed`.
public protocol FlotillaCodable: WireCodable, Codable {
    /// Reads a value, and throws if it contains anything that the type does not have. Commands are read this way, because members
    /// with older code would otherwise skip a field and reach another state.
    ///
    /// Implement this too if you implement `encode(into:)` and `init(from:)` yourself.
    init(strictlyFrom reader: inout WireReader) throws(WireError)
}

extension FlotillaCodable {
    public func encode(into buffer: inout ByteBuffer) {
        let isWritten = try? CodedValue.write(self) { bytes -> Bool in
            // A buffer holds no more.
            guard buffer.writerIndex + bytes.count <= Int(UInt32.max) else { return false }
            buffer.writeBytes(bytes)
            return true
        }
        if isWritten != true { buffer.writeBytes(CodedValue.mark + [ItemKind.undefined]) }
    }

    /// Fields that the type does not have are skipped, except in a query.
    public init(from reader: inout WireReader) throws(WireError) {
        self = try CodedValue.read(from: &reader, strictly: false)
    }

    public init(strictlyFrom reader: inout WireReader) throws(WireError) {
        self = try CodedValue.read(from: &reader, strictly: true)
    }
}
