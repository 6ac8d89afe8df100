import NIOCore

/// A member's request that its leader replace it, because the member's state is permanently unusable.
///
/// The member's log and vote are still valid, so the member keeps voting until the replacement is committed.
package struct Replacement: Equatable, Sendable {
    package var address: ConsensusAddress
    /// For a diverged member, the lowest index of a snapshot from which the new member may start.
    package var snapshotIndex: LogIndex?

    package init(address: ConsensusAddress, snapshotIndex: LogIndex? = nil) {
        self.address = address
        self.snapshotIndex = snapshotIndex
    }
}

extension Replacement: WireCodable {
    package func encode(into buffer: inout ByteBuffer) {
        address.encode(into: &buffer)
        // An unused flag.
        buffer.writeBool(false)
        guard let snapshotIndex else { return }
        buffer.write(.divergence)
        buffer.writeLittle(snapshotIndex.rawValue)
    }

    package init(from reader: inout WireReader) throws(WireError) {
        self.init(address: try ConsensusAddress(from: &reader))
        _ = try reader.bool()
        if reader.consumeTag(.divergence) { snapshotIndex = try reader.index() }
    }
}
