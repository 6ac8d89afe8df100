import NIOCore

/// A member's request that its leader replace it, because the member's state is permanently unusable.
///
/// The member's log and vote are still valid, so the member keeps voting until the replacement is committed.
@_documentation(visibility: internal)
public struct Replacement: Equatable, Sendable {
    public var address: ConsensusAddress

    public init(address: ConsensusAddress) { self.address = address }
}

extension Replacement: WireCodable {
    public func encode(into buffer: inout ByteBuffer) {
        address.encode(into: &buffer)
        // An unused flag.
        buffer.writeBool(false)
    }

    public init(from reader: inout WireReader) throws(WireError) {
        self.init(address: try ConsensusAddress(from: &reader))
        _ = try reader.bool()
    }
}
