import FlotillaMachine
import FlotillaWire

// Conformances for Flotilla types that often appear in a state machine's state. Names are encoded as strings, and all
// other types as integers.

extension NodeName: FlotillaCodable {
    public init(from decoder: any Decoder) throws {
        self = try decoder.name { (text) throws(NameError) in try NodeName(text) }
    }
    public func encode(to encoder: any Encoder) throws { try encoder.write(description) }
}

extension ClusterName: FlotillaCodable {
    public init(from decoder: any Decoder) throws {
        self = try decoder.name { (text) throws(NameError) in try ClusterName(text) }
    }
    public func encode(to encoder: any Encoder) throws { try encoder.write(description) }
}

/// Encoded as `name@node`.
extension ServerID: FlotillaCodable {
    public init(from decoder: any Decoder) throws {
        self = try decoder.name { (text) throws(NameError) in try ServerID(text) }
    }
    public func encode(to encoder: any Encoder) throws { try encoder.write(description) }
}

extension LogIndex: FlotillaCodable {
    public init(from decoder: any Decoder) throws {
        let container = try decoder.singleValueContainer()
        let number = try container.decode(UInt64.self)
        guard number <= Limits.position else {
            throw DecodingError.dataCorruptedError(
                in: container, debugDescription: "index \(number), the limit is \(Limits.position)")
        }
        self.init(number)
    }
    public func encode(to encoder: any Encoder) throws { try encoder.write(rawValue) }
}

/// Uses `Codable` only inside another value. As a whole command or reply, the value is 8 bytes in little-endian order.
extension SessionID: FlotillaCodable {
    public init(from decoder: any Decoder) throws {
        self.init(try decoder.singleValueContainer().decode(UInt64.self))
    }
    public init(strictlyFrom reader: inout WireReader) throws(WireError) { try self.init(from: &reader) }
    public func encode(to encoder: any Encoder) throws { try encoder.write(rawValue) }
}

/// Encoded as nanoseconds since 1970.
extension LeaderTime: FlotillaCodable {
    public init(from decoder: any Decoder) throws {
        self.init(nanosecondsSince1970: try decoder.singleValueContainer().decode(UInt64.self))
    }
    public func encode(to encoder: any Encoder) throws { try encoder.write(nanosecondsSince1970) }
}

extension LeaderTime {
    /// Adds a duration, which can be negative, to a time.
    ///
    /// The result is clamped to the range of `LeaderTime`, so the addition never overflows.
    public static func + (time: LeaderTime, duration: Duration) -> LeaderTime {
        let (seconds, attoseconds) = duration.components
        let (whole, isBeyond) = seconds.magnitude.multipliedReportingOverflow(by: 1_000_000_000)
        let (span, isJustBeyond) = whole.addingReportingOverflow(attoseconds.magnitude / 1_000_000_000)
        let distance = isBeyond || isJustBeyond ? UInt64.max : span
        let start = time.nanosecondsSince1970
        return LeaderTime(
            nanosecondsSince1970: duration < .zero
                ? start - min(distance, start) : start + min(distance, UInt64.max - start))
    }
}

extension Encoder {
    fileprivate func write(_ value: some Encodable) throws {
        var container = singleValueContainer()
        try container.encode(value)
    }
}

extension Decoder {
    /// Decodes a string and converts it to a name with `check`. Throws a `DecodingError` if the name is invalid.
    fileprivate func name<Name>(_ check: (String) throws(NameError) -> Name) throws -> Name {
        let container = try singleValueContainer()
        let text = try container.decode(String.self)
        do { return try check(text) } catch {
            throw DecodingError.dataCorruptedError(in: container, debugDescription: error.description)
        }
    }
}
