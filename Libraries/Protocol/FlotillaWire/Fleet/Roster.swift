import NIOCore

/// The administrative state of a node in the fleet's ``Roster``.
///
/// When two copies of a roster disagree, ``forgotten`` always wins. Otherwise the mark with the higher change count
/// wins, and the higher raw value breaks a tie.
public enum NodeMark: UInt8, Sendable, CaseIterable, Comparable {
    /// The node may receive new members.
    case active = 0
    /// The node is being decommissioned, and receives no new members.
    case leaving = 1
    /// The node was decommissioned, and has confirmed that it hosts no members.
    case empty = 2
    /// The node's data directory is permanently lost. Its members are recreated on a new node with the same name.
    case replaced = 3
    /// The node was permanently removed from the fleet. This mark cannot be changed.
    case forgotten = 4

    /// Whether the node may host members that the fleet must take into account, which is true for active and leaving
    /// nodes.
    ///
    /// While such a node is unreachable, a search of the fleet is incomplete.
    public var mayHaveServers: Bool { self <= .leaving }

    public static func < (left: NodeMark, right: NodeMark) -> Bool { left.rawValue < right.rawValue }
}

/// The table of a fleet's nodes, with one row per data directory.
///
/// Every node stores a copy of the roster. Merging copies gives the same result in any order.
public struct Roster: Equatable, Sendable {
    /// A row of the roster, which describes one data directory and the node that runs on the directory.
    ///
    /// Operators control the mark. The node itself reports all other fields.
    public struct Node: Equatable, Sendable {
        /// The ID of the node's data directory.
        public var id: NodeID
        /// The node's name.
        public var name: NodeName
        /// The node's start count at the time when the node reported its address, zone and offered level.
        ///
        /// The value is 0 if the node has never reported these fields.
        public var incarnation: Incarnation
        /// The address that the node advertises to clients and other nodes.
        public var address: NodeAddress
        /// The node's zone, an empty string if the node has no zone, or `nil` if the node has not reported its zone.
        public var zone: String?
        /// Whether the node has ever hosted a member.
        public var isUsed = false
        /// The format level that the node adopts once all other active and leaving nodes also offer that level.
        public var offeredLevel = FormatLevel.original
        /// The format level that is recorded in the node's data directory.
        public var level = FormatLevel.original
        /// The node's administrative state.
        public var mark = NodeMark.active
        /// The number of times that `mark` has changed. When copies of the row are merged, the mark with the higher
        /// count wins.
        public var markCount: UInt64 = 0
        package var facts = FleetFacts()
        package var versions = AnnouncedVersions()

        /// Creates a row for an active, unused node with the original format level and an unknown zone.
        public init(id: NodeID, name: NodeName, address: NodeAddress, incarnation: Incarnation = Incarnation(0)) {
            self.id = id
            self.name = name
            self.address = address
            self.incarnation = incarnation
        }

        /// Merges the newer fields of another copy of the same row into this row.
        package mutating func merge(_ other: Node) {
            if other.incarnation > incarnation || other.incarnation == incarnation && zone == nil && other.zone != nil {
                (incarnation, address, zone) = (other.incarnation, other.address, other.zone)
                offeredLevel = other.offeredLevel
                versions = other.versions
            }
            // Fill in missing state machine versions from a copy with the same incarnation, because nodes of release
            // 0.3 forward rows without the versions.
            if other.incarnation == incarnation, versions.isEmpty { versions = other.versions }
            // A running node can withdraw its offer, but never raises it.
            if other.incarnation == incarnation, other.zone != nil {
                offeredLevel = min(offeredLevel, other.offeredLevel)
            }
            facts.merge(other.facts)
            isUsed = isUsed || other.isUsed
            level = max(level, other.level)
            if other.rank > rank { (mark, markCount) = (other.mark, other.markCount) }
        }

        private var rank: (Int, UInt64, NodeMark) { (mark == .forgotten ? 1 : 0, markCount, mark) }
    }

    /// The rows, sorted by node ID.
    public private(set) var nodes: [Node] = []
    /// The format level that an operator has approved for all nodes with `flotilla upgrade finish`.
    public var approvedLevel = FormatLevel.original

    /// Creates a roster from rows in any order.
    ///
    /// Rows with the same node ID are merged. Once the roster has ``Limits/rosterNodes`` rows, further IDs are ignored.
    public init(_ nodes: [Node] = []) { for node in nodes { merge(node) } }

    /// The row with the given node ID, or `nil` if the roster has no such row.
    public subscript(id: NodeID) -> Node? {
        let place = place(of: id)
        return place < nodes.count && nodes[place].id == id ? nodes[place] : nil
    }

    /// Adds a row, or merges it into the existing row with the same ID. A full roster ignores new IDs.
    ///
    /// - Returns: the resulting row, or `nil` if the roster did not change.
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

    /// Merges all rows and the approved format level of another copy into this roster.
    package mutating func merge(_ other: Roster) {
        for node in other.nodes { merge(node) }
        approvedLevel = max(approvedLevel, other.approvedLevel)
    }

    /// Returns the position of the first row whose ID is not less than `id`.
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
    private static let placeholderHigh: UInt64 = 0x6e69_2d64_6e61_7473

    /// Creates the placeholder ID that a new cluster uses for a node that has never connected. The ID is derived from
    /// the node's name, so all nodes compute the same ID.
    package init(placeholderFor name: NodeName) {
        self.init(high: Self.placeholderHigh, low: Placement.hash("\(name)"))
    }

    /// Whether the ID is a placeholder rather than the ID of a real node.
    package var isPlaceholder: Bool { high == Self.placeholderHigh }
}

extension Roster: WireCodable {
    public func encode(into buffer: inout ByteBuffer) {
        buffer.writeLittle(approvedLevel.rawValue)
        buffer.writeList(nodes) { buffer, node in
            // Each row has a length prefix, so that a later release can append fields to the row.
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
    /// The maximum size of an encoded row.
    package static let byteCountMax = 2_048

    public func encode(into buffer: inout ByteBuffer) {
        Hello.Node(id: id, name: name, incarnation: incarnation, address: address).encode(into: &buffer)
        buffer.writeBool(zone != nil)
        if let zone { buffer.writeTruncatedText(zone) }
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
