import NIOCore

/// A server whose state is wrong for good, but whose log and vote are still right, asks its leader to replace it. It votes
/// until that change is committed.
@_documentation(visibility: internal)
public struct Replacement: Equatable, Sendable {
    public var address: ConsensusAddress
    /// Whether this is the answer of a leader of release 0.2, which lets the server give up its vote. It is ignored.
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
