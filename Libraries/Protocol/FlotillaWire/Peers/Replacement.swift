import NIOCore

/// A member's request that its leader replace it, because the member's state is permanently unusable.
///
/// The member's log and vote are still valid, so the member keeps voting until the replacement is committed.
@_documentation(visibility: internal)
public struct Replacement: Equatable, Sendable {
    public var address: ConsensusAddress
    /// Whether the message is a response from a leader of release 0.2, which permits the member to give up its vote.
    /// Current nodes ignore such a response.
    public var isGranted: Bool

    public init(address: ConsensusAddress, isGranted: Bool) {
        self.address = address
        self.isGranted = isGranted
    }
}

extension Replacement: WireCodable {
    public func encode(into buffer: inout ByteBuffer) {
        address.encode(into: &buffer)
        buffer.writeBool(isGranted)
    }

    public init(from reader: inout WireReader) throws(WireError) {
        self.init(address: try ConsensusAddress(from: &reader), isGranted: try reader.bool())
    }
}
