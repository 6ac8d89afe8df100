import NIOCore

/// What operators have said about a node. Of two marks with the same count, the later one in this list wins.
public enum NodeMark: UInt8, Sendable, CaseIterable, Comparable {
    /// The node may get members.
    case active = 0
    /// The node is being decommissioned, and gets no new members.
    case leaving = 1
    /// The node was decommissioned, and has shown that it has no server.
    case empty = 2
    /// The node's disk is gone. Another node of the same name gets its members.
    case replaced = 3
    /// The node never returns. This is final.
    case forgotten = 4

    /// Whether the node may have servers that count. Its silence then leaves questions about the fleet open.
    public var mayHaveServers: Bool { self <= .leaving }

    public static func < (left: NodeMark, right: NodeMark) -> Bool { left.rawValue < right.rawValue }
}

/// The table of a fleet's nodes, of which each node has a copy. Copies are merged in any order with the same result.
public struct Roster: Equatable, Sendable {
    /// One data directory, and the node that runs on it. The mark belongs to operators, all else to the node.
    public struct Node: Equatable, Sendable {
        public var id: NodeID
        public var name: NodeName
        /// The start of the node that `address`, `zone` and `offeredLevel` are from; 0 if it has never said them.
        public var incarnation: Incarnation
        public var address: NodeAddress
        /// Empty if the node has no zone; `nil` if it has not said.
        public var zone: String?
        /// Whether the node has ever had a server.
        public var isUsed = false
        /// The level that the node takes on once all other nodes offer it, too.
        public var offeredLevel = FormatLevel.original
        /// The level that its data directory is marked with.
        public var level = FormatLevel.original
        public var mark = NodeMark.active
        /// How often the mark was changed.
        public var markCount: UInt64 = 0
        package var facts = FleetFacts()
        package var versions = AnnouncedVersions()

        /// An active node of which nothing else is known.
        public init(id: NodeID, name: NodeName, address: NodeAddress, incarnation: Incarnation = Incarnation(0)) {
            self.id = id
            self.name = name
            self.address = address
            self.incarnation = incarnation
        }

        /// Takes what is newer in another copy of the row.
        package mutating func merge(_ other: Node) {
            if other.incarnation > incarnation || other.incarnation == incarnation && zone == nil && other.zone != nil {
                (incarnation, address, zone) = (other.incarnation, other.address, other.zone)
                offeredLevel = other.offeredLevel
                versions = other.versions
            }
            // Nodes of release 0.3 pass rows on without the versions.
            if other.incarnation == incarnation, versions.isEmpty { versions = other.versions }
            facts.merge(other.facts)
            isUsed = isUsed || other.isUsed
            level = max(level, other.level)
            if other.rank > rank { (mark, markCount) = (other.mark, other.markCount) }
        }

        private var rank: (Int, UInt64, NodeMark) { (mark == .forgotten ? 1 : 0, markCount, mark) }
    }

    /// The rows, in the order of their identities.
    public private(set) var nodes: [Node] = []
    /// The level that an operator has approved for all nodes (`flotilla upgrade finish`).
    public var approvedLevel = FormatLevel.original

    /// A roster with these rows.
    public init(_ nodes: [Node] = []) { for node in nodes { merge(node) } }

    /// The row of a node.
    public subscript(id: NodeID) -> Node? {
        let place = place(of: id)
        return place < nodes.count && nodes[place].id == id ? nodes[place] : nil
    }

    /// Adds a row, or merges it with the one that is there. A full roster takes no new rows.
    ///
    /// - Returns: the row if that has changed it.
    @discardableResult
    package mutating func merge(_ node: Node) -> Node? {
        let place = place(of: node.id)
        guard place < nodes.count, nodes[place].id == node.id else {
            guard nodes.count < Limits.rosterNodes else { return nil }
            nodes.insert(node, at: place)
            return node
        }
        let before = nodes[place]
        nodes[place].merge(node)
        return nodes[place] == before ? nil : nodes[place]
    }

    /// Takes all that is newer in another copy.
    package mutating func merge(_ other: Roster) {
        for node in other.nodes { merge(node) }
        approvedLevel = max(approvedLevel, other.approvedLevel)
    }

    /// The position of the first row whose identity is not lower.
    private func place(of id: NodeID) -> Int {
        var (low, high) = (0, nodes.count)
        while low < high {
            let middle = (low + high) / 2
            if nodes[middle].id < id { low = middle + 1 } else { high = middle }
        }
        return low
    }
}

extension NodeID {
    private static let standInHigh: UInt64 = 0x6e69_2d64_6e61_7473

    /// The identity under which a cluster is started on a node that was never met. It follows from the name, so all nodes
    /// choose the same one.
    package init(standInFor name: NodeName) { self.init(high: Self.standInHigh, low: Placement.hash("\(name)")) }

    /// Whether this is a stand-in, which no node has.
    package var isStandIn: Bool { high == Self.standInHigh }
}

extension Roster: WireCodable {
    public func encode(into buffer: inout ByteBuffer) {
        buffer.writeLittle(approvedLevel.rawValue)
        buffer.writeList(nodes) { buffer, node in
            // A block, so that a later release can add to a row.
            var row = ByteBuffer()
            node.encode(into: &row)
            buffer.writeBlock(row)
        }
    }

    public init(from reader: inout WireReader) throws(WireError) {
        let approved = FormatLevel(try reader.integer())
        self.init(
            try reader.list(limit: Limits.rosterNodes) { (reader) throws(WireError) -> Node in
                var row = WireReader(try reader.block(limit: Node.byteCountMax))
                return try Node(from: &row)
            })
        approvedLevel = approved
    }
}

extension Roster.Node: WireCodable {
    /// The longest encoded row.
    package static let byteCountMax = 2_048

    public func encode(into buffer: inout ByteBuffer) {
        Hello.Node(id: id, name: name, incarnation: incarnation, address: address).encode(into: &buffer)
        buffer.writeBool(zone != nil)
        if let zone { buffer.writeText(zone) }
        buffer.writeBool(isUsed)
        buffer.writeLittle(offeredLevel.rawValue)
        buffer.writeLittle(level.rawValue)
        buffer.writeLittle(mark.rawValue)
        buffer.writeLittle(markCount)
        guard facts != FleetFacts() || !versions.isEmpty else { return }
        buffer.writeBool(true)
        facts.encode(into: &buffer)
        versions.encode(into: &buffer)
    }

    public init(from reader: inout WireReader) throws(WireError) {
        let node = try Hello.Node(from: &reader)
        self.init(id: node.id, name: node.name, address: node.address, incarnation: node.incarnation)
        zone = try reader.bool() ? try reader.string() : nil
        isUsed = try reader.bool()
        offeredLevel = FormatLevel(try reader.integer())
        level = FormatLevel(try reader.integer())
        mark = try reader.choice("mark of a node")
        markCount = try reader.position(as: "count of marks")
        guard reader.hasAddedFields() else { return }
        facts = try FleetFacts(from: &reader)
        versions = try AnnouncedVersions(from: &reader)
    }
}
