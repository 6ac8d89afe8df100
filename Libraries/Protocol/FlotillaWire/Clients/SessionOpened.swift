import NIOCore

/// A new client session.
@_documentation(visibility: internal)
public struct SessionOpened: Equatable, Sendable, WireCodable {
    /// The session's ID within its cluster.
    public var id: UInt64
    /// The granted lease. The session expires if the client does not renew the lease within this time.
    public var leaseMilliseconds: UInt32

    public init(id: UInt64, leaseMilliseconds: UInt32) {
        self.id = id
        self.leaseMilliseconds = leaseMilliseconds
    }

    public func encode(into buffer: inout ByteBuffer) {
        buffer.writeLittle(id)
        buffer.writeLittle(leaseMilliseconds)
    }

    public init(from reader: inout WireReader) throws(WireError) {
        self.init(id: try reader.integer(), leaseMilliseconds: try reader.integer())
    }
}
