import NIOCore

extension PeerMessage {
    /// The address of a node, as known to another node that is connected to it.
    package struct Place: Equatable, Sendable {
        package var node: NodeID
        /// The address that the node advertises.
        package var address: NodeAddress

        package init(node: NodeID, address: NodeAddress) {
            self.node = node
            self.address = address
        }
    }

    static func places(from reader: inout WireReader) throws(WireError) -> [Place] {
        try reader.list(limit: Limits.nodesPerPage) { (reader) throws(WireError) -> Place in try Place(from: &reader) }
    }
}

extension PeerMessage.Place: WireCodable {
    package func encode(into buffer: inout ByteBuffer) {
        buffer.writeIdentifier(node)
        buffer.writeAddress(address)
    }

    package init(from reader: inout WireReader) throws(WireError) {
        self.init(node: try reader.identifier(), address: try reader.address())
    }
}
