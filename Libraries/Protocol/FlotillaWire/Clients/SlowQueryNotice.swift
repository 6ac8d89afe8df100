import NIOCore

/// Tells a client that a member is running one of the client's queries, and that the member's node is silent for this
/// reason. If the client resent the query, the query would block the next node too.
package struct SlowQueryNotice: Equatable, Sendable {
    package static let frameType: UInt8 = 141
    /// The time between the first and the final notice about a query.
    package static let finalAfter = Duration.seconds(1)

    package var server: ServerUID
    /// Whether the query has been running for so long that it must never be resent.
    package var isFinal: Bool

    package init(server: ServerUID, isFinal: Bool) {
        self.server = server
        self.isFinal = isFinal
    }

    package init(_ body: ByteBuffer) throws(WireError) {
        var reader = WireReader(body)
        server = try reader.identifier()
        isFinal = try reader.integer(as: UInt8.self) != 0
    }

    package var frame: ByteBuffer {
        var frame = ByteBuffer()
        frame.writeFrame(number: Self.frameType) { body in
            body.writeIdentifier(server)
            body.writeInteger(UInt8(isFinal ? 1 : 0))
        }
        return frame
    }
}
