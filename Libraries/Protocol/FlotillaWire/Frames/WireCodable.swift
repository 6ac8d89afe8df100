import NIOCore

/// A type with a binary encoding, such as a state machine's command, query, reply or state, or a protocol message.
///
/// Write the fields with the methods that this module adds to `ByteBuffer`, and read the fields in the same order with
/// ``WireReader``.
///
/// The encoding must be deterministic: equal values must produce equal bytes on every host and in every process. For
/// example, sort the elements of a `Set` or `Dictionary` before writing them.
public protocol WireCodable: Sendable {
    /// Appends the encoded value to `buffer`.
    func encode(into buffer: inout ByteBuffer)
    /// Decodes a value, and advances `reader` past the value's bytes.
    ///
    /// The bytes may come from an untrusted source, so validate every length before using it.
    ///
    /// - Throws: ``WireError`` if the bytes are incomplete or invalid.
    init(from reader: inout WireReader) throws(WireError)
}
