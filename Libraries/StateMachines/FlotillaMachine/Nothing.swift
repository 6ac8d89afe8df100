import FlotillaWire
import NIOCore

/// An empty value, for state machines that need no query, reply, message or `Aux` type.
public struct Nothing: WireCodable, Hashable {
    /// Creates the empty value.
    public init() {}
    public init(from reader: inout WireReader) throws(WireError) {}
    public func encode(into buffer: inout ByteBuffer) {}
}

extension Int64: WireCodable {
    public func encode(into buffer: inout ByteBuffer) { buffer.writeLittle(self) }
    public init(from reader: inout WireReader) throws(WireError) { self = try reader.integer() }
}
