import NIOCore

/// A new client session.
package struct SessionOpened: Equatable, Sendable, WireCodable {
    /// The session's ID within its cluster.
    package var id: UInt64
    /// The granted lease. The session expires if the client does not renew the lease within this time.
    package var leaseMilliseconds: UInt32

    package init(id: UInt64, leaseMilliseconds: UInt32) {
        self.id = id
        self.leaseMilliseconds = leaseMilliseconds
    }

    package func encode(into buffer: inout ByteBuffer) {
        buffer.writeLittle(id)
        buffer.writeLittle(leaseMilliseconds)
    }

    package init(from reader: inout WireReader) throws(WireError) {
        self.init(id: try reader.integer(), leaseMilliseconds: try reader.integer())
    }
}
