import NIOCore

/// A member's request that its leader replace it, because the member's state is permanently unusable.
///
/// The member's log and vote are still valid, so the member keeps voting until the replacement is committed.
package struct Replacement: Equatable, Sendable {
    package var address: ConsensusAddress

    package init(address: ConsensusAddress) { self.address = address }
}

extension Replacement: WireCodable {
    package func encode(into buffer: inout ByteBuffer) {
        address.encode(into: &buffer)
        // An unused flag.
        buffer.writeBool(false)
    }

    package init(from reader: inout WireReader) throws(WireError) {
        self.init(address: try ConsensusAddress(from: &reader))
        _ = try reader.bool()
    }
}
