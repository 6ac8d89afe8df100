import NIOCore

/// The ID of a fleet. When two fleets merge, both IDs refer to the merged fleet.
package struct FleetID: UniqueIdentifier {
    package let high: UInt64
    package let low: UInt64

    package init(high: UInt64, low: UInt64) {
        self.high = high
        self.low = low
    }
}

/// Identifies a census, which collects the cluster names from all nodes, and the catalogue that the census creates. A
/// higher ballot supersedes a lower ballot.
package struct Ballot: Hashable, Comparable, Sendable, WireCodable {
    package var number: UInt64
    package var catalogue: ClusterID

    /// The initial ballot, which is lower than the ballot of any attempt to create the catalogue.
    package static let zero = Ballot(number: 0, catalogue: .none)

    package init(number: UInt64, catalogue: ClusterID) {
        self.number = number
        self.catalogue = catalogue
    }

    package static func < (left: Ballot, right: Ballot) -> Bool {
        (left.number, left.catalogue) < (right.number, right.catalogue)
    }

    package func encode(into buffer: inout ByteBuffer) {
        buffer.writeLittle(number)
        buffer.writeIdentifier(catalogue)
    }

    package init(from reader: inout WireReader) throws(WireError) {
        self.init(number: try reader.position(as: "ballot"), catalogue: try reader.identifier())
    }
}

/// The information about the fleet that a node records in its row of the `Roster`, the fleet's table of nodes. Each
/// value changes in only one direction, so copies can be merged in any order.
package struct FleetFacts: Equatable, Sendable, WireCodable {
    /// The ID of the fleet that the node has founded or joined, if any.
    package var fleet: FleetID?
    /// A counter that ranks the data directories that have been used under this node's name, where the higher
    /// generation takes precedence. A directory stays at generation 0 while any other directory with the name may still
    /// host members.
    package var generation: UInt64 = 0
    /// The ID (ballot) of the last census in which the node has taken part. A census collects the cluster names from
    /// all nodes to create the catalogue.
    package var promised = Ballot.zero
    /// The ID (ballot) of the last census that this node completed as the coordinator. A census collects the cluster
    /// names from all nodes to create the catalogue.
    package var finished = Ballot.zero
    /// The number of fleet IDs that the fleet had when this node last coordinated the creation of a catalogue, which
    /// `finished` identifies. A fleet has several IDs after it has merged with another fleet.
    package var fleetsCovered: UInt32 = 0

    package init() {}

    package mutating func merge(_ other: FleetFacts) {
        fleet = [fleet, other.fleet].compactMap { $0 }.min()
        generation = max(generation, other.generation)
        promised = max(promised, other.promised)
        guard other.finished > finished else { return }
        finished = other.finished
        fleetsCovered = other.fleetsCovered
    }

    package func encode(into buffer: inout ByteBuffer) {
        buffer.writeIdentifier(optional: fleet)
        buffer.writeLittle(generation)
        promised.encode(into: &buffer)
        finished.encode(into: &buffer)
        buffer.writeLittle(fleetsCovered)
    }

    package init(from reader: inout WireReader) throws(WireError) {
        fleet = try reader.optionalIdentifier()
        generation = try reader.position(as: "generation of a disk")
        promised = try Ballot(from: &reader)
        finished = try Ballot(from: &reader)
        fleetsCovered = try reader.integer()
    }
}

extension Roster {
    /// The IDs of the fleet, of which there are several after fleets have merged. Empty until the fleet starts to
    /// create its first catalogue.
    package var fleets: Set<FleetID> { Set(nodes.compactMap(\.facts.fleet)) }

    /// Returns the data directory that currently represents a node name. Other directories with the name are called
    /// candidates.
    package func currentDisk(of name: NodeName) -> Node? { Self.currentDisk(among: nodes.filter { $0.name == name }) }

    /// The data directories that are not the current directory for their node name. A fleet without a fleet ID does not
    /// assign generations to directories, and so has no candidates.
    package var candidates: Set<NodeID> {
        guard !fleets.isEmpty else { return [] }
        let current = Dictionary(grouping: nodes, by: \.name).values.compactMap { Self.currentDisk(among: $0)?.id }
        return Set(nodes.map(\.id)).subtracting(current)
    }

    /// Returns the data directories to which a request with a node name refers, normally only the current directory.
    ///
    /// In a fleet without a fleet ID, the request refers to the connected directory or, if none is connected, to all
    /// directories with the name. Directories that are marked as replaced or forgotten are always excluded.
    package func disks(named name: NodeName, connected: NodeID?) -> [Node] {
        guard fleets.isEmpty else { return currentDisk(of: name).map { [$0] } ?? [] }
        return nodes.filter { $0.name == name && $0.mark <= .empty && $0.id == connected ?? $0.id }
    }

    private static func currentDisk(among duplicates: [Node]) -> Node? {
        func rank(_ row: Node) -> (Int, UInt64, NodeID) {
            (row.mark.mayHaveServers ? 1 : 0, row.facts.generation, row.id)
        }
        return duplicates.lazy.filter { $0.mark <= .empty }.max { rank($0) < rank($1) }
    }
}
