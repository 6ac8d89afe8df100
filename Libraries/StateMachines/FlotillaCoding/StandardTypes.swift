import FlotillaMachine
import FlotillaWire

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

extension Optional: WireCodable where Wrapped: FlotillaCodable {}
extension Optional: FlotillaCodable where Wrapped: FlotillaCodable {}

extension Array: WireCodable where Element: FlotillaCodable {}
extension Array: FlotillaCodable where Element: FlotillaCodable {}

extension Set: WireCodable where Element: FlotillaCodable {}
extension Set: FlotillaCodable where Element: FlotillaCodable {}

extension Dictionary: WireCodable where Key: FlotillaCodable, Value: FlotillaCodable {}
extension Dictionary: FlotillaCodable where Key: FlotillaCodable, Value: FlotillaCodable {}
