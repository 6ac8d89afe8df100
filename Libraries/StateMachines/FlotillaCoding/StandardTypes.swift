import FlotillaMachine
import FlotillaWire
import NIOCore

// Conformances for standard library types that are often used as commands, replies, queries and query results.
//
// Do not add types from other modules here, because applications may declare conflicting conformances. See
// FlotillaFoundation.

extension Bool: FlotillaCodable {}
extension Double: FlotillaCodable {}
extension Int: FlotillaCodable {}
extension String: FlotillaCodable {}
extension UInt8: FlotillaCodable {}
extension UInt64: FlotillaCodable {}

/// Uses `Codable` only inside another value. As a whole command or reply, the value is 8 bytes in little-endian order.
extension Int64: FlotillaCodable {
    public init(strictlyFrom reader: inout WireReader) throws(WireError) { try self.init(from: &reader) }
}

extension Optional: WireCodable where Wrapped: FlotillaCodable {
    /// Appends the same bytes as for the wrapped value, or a null.
    @_specialize(where Wrapped == Int) @_specialize(where Wrapped == String)
    public func encode(into buffer: inout ByteBuffer) {
        if let value = self { CodedValue.append(value, to: &buffer) } else { CodedValue.append(self, to: &buffer) }
    }

    /// Decodes a null or the wrapped value.
    @_specialize(where Wrapped == Int) @_specialize(where Wrapped == String)
    public init(from reader: inout WireReader) throws(WireError) {
        // Decoding the wrapped type directly saves a container. After a failure, decode again, so that the error names
        // the optional type.
        if !CodedValue.isNull(in: reader), let value = try? CodedValue.read(from: &reader, strictly: false) as Wrapped {
            self = .some(value)
        } else {
            self = try CodedValue.read(from: &reader, strictly: false) as Self
        }
    }
}
extension Optional: FlotillaCodable where Wrapped: FlotillaCodable {}

extension Array: WireCodable where Element: FlotillaCodable {}
extension Array: FlotillaCodable where Element: FlotillaCodable {}

extension Set: WireCodable where Element: FlotillaCodable {}
extension Set: FlotillaCodable where Element: FlotillaCodable {}

extension Dictionary: WireCodable where Key: FlotillaCodable, Value: FlotillaCodable {}
extension Dictionary: FlotillaCodable where Key: FlotillaCodable, Value: FlotillaCodable {}
