import NIOCore

/// The ID of a client session, which is unique within one cluster.
///
/// The ID is the index of the log entry that opened the session, so IDs are never reused.
public struct SessionID: Hashable, Comparable, Sendable, CustomStringConvertible, WireCodable {
    /// The ID as an integer.
    public let rawValue: UInt64

    /// Creates a session ID from an integer.
    @inlinable public init(_ rawValue: UInt64) { self.rawValue = rawValue }

    public init(from reader: inout WireReader) throws(WireError) { self.init(try reader.integer()) }

    public func encode(into buffer: inout ByteBuffer) { buffer.writeLittle(rawValue) }

    /// Orders sessions by when they were opened.
    @inlinable public static func < (left: SessionID, right: SessionID) -> Bool { left.rawValue < right.rawValue }

    public var description: String { "\(rawValue)" }
}
