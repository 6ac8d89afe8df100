import NIOCore

/// The identity of a fleet. Fleets that have met keep both identities as aliases.
package struct FleetID: UniqueIdentifier {
    package let high: UInt64
    package let low: UInt64

    package init(high: UInt64, low: UInt64) {
        self.high = high
        self.low = low
    }
}

/// Identifies a census, and the catalogue that it starts. A higher ballot replaces a lower one.
package struct Ballot: Hashable, Comparable, Sendable, WireCodable {
    package var number: UInt64
    package var catalogue: ClusterID

    /// Lower than the ballot of any census.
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

/// What a node records about its fleet in its row of the roster. No value ever goes back, so copies merge in any order.
package struct FleetFacts: Equatable, Sendable, WireCodable {
    /// The fleet that the node has founded or adopted.
    package var fleet: FleetID?
    /// Orders the disks that have had the node's name. It is 0 until this one has been the only disk that counts.
    package var generation: UInt64 = 0
    /// The last census that the node has taken part in.
    package var promised = Ballot.zero
    /// The last census that the node has finished as its coordinator, and how many identities the fleet had then.
    package var finished = Ballot.zero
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
    /// The identities of the fleet; none before its first census.
    package var fleets: Set<FleetID> { Set(nodes.compactMap(\.facts.fleet)) }

    /// The disk that counts for a node's name. Any other disk of that name is only a candidate.
    package func currentDisk(of name: NodeName) -> Node? { Self.currentDisk(among: nodes.filter { $0.name == name }) }

    /// The disks that are not current. A fleet that is not founded has no generations of disks, and so no candidates.
    package var candidates: Set<NodeID> {
        guard !fleets.isEmpty else { return [] }
        let current = Dictionary(grouping: nodes, by: \.name).values.compactMap { Self.currentDisk(among: $0)?.id }
        return Set(nodes.map(\.id)).subtracting(current)
    }

    /// The disks that a request about a name means: the current disk. In a fleet that is not founded, the request means the
    /// disk that is connected, or otherwise all disks that have not been written off.
    package func disks(named name: NodeName, connected: NodeID?) -> [Node] {
        guard fleets.isEmpty else { return currentDisk(of: name).map { [$0] } ?? [] }
        return nodes.filter { $0.name == name && $0.mark <= .empty && $0.id == connected ?? $0.id }
    }

    private static func currentDisk(among namesakes: [Node]) -> Node? {
        func rank(_ row: Node) -> (Int, UInt64, NodeID) {
            (row.mark.mayHaveServers ? 1 : 0, row.facts.generation, row.id)
        }
        return namesakes.lazy.filter { $0.mark <= .empty }.max { rank($0) < rank($1) }
    }
}
