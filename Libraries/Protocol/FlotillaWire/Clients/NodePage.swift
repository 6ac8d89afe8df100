import NIOCore

/// A page of the nodes that a node knows, including the node itself.
public struct NodePage: Equatable, Sendable, WireCodable {
    /// The name and address of a node.
    public struct Node: Equatable, Hashable, Sendable {
        /// The node's name.
        public var name: NodeName
        /// The address that the node advertises to clients and other nodes.
        public var address: NodeAddress

        /// Creates a description of a node.
        public init(name: NodeName, address: NodeAddress) {
            self.name = name
            self.address = address
        }
    }

    /// The nodes on this page, sorted by name.
    public var nodes: [Node]
    /// Whether more nodes follow on another page.
    public var more: Bool

    /// Creates a page of nodes.
    public init(nodes: [Node], more: Bool) {
        self.nodes = nodes
        self.more = more
    }

    public func encode(into buffer: inout ByteBuffer) {
        buffer.writeBool(more)
        buffer.writeList(nodes) { buffer, node in
            buffer.writeText(node.name.description)
            buffer.writeAddress(node.address)
        }
    }

    public init(from reader: inout WireReader) throws(WireError) {
        let more = try reader.bool()
        let nodes = try reader.list(limit: Limits.nodesPerPage) { (reader) throws(WireError) -> Node in
            Node(name: try reader.nodeName(), address: try reader.address())
        }
        self.init(nodes: nodes, more: more)
    }
}
