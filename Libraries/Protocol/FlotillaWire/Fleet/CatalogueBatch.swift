import NIOCore

/// Says that a cluster has a name.
package struct Registration: Hashable, Sendable, WireCodable {
    package var name: ClusterName
    package var cluster: ClusterID
    /// The node that may withdraw it by giving the start up; `nil` for a cluster that is past its start.
    package var claimant: NodeID?

    package init(name: ClusterName, cluster: ClusterID, claimant: NodeID? = nil) {
        self.name = name
        self.cluster = cluster
        self.claimant = claimant
    }

    package func encode(into buffer: inout ByteBuffer) {
        buffer.writeText(name.description)
        buffer.writeIdentifier(cluster)
        buffer.writeIdentifier(optional: claimant)
    }

    package init(from reader: inout WireReader) throws(WireError) {
        self.init(
            name: try reader.clusterName(), cluster: try reader.identifier(), claimant: try reader.optionalIdentifier())
    }
}

/// Changes that one node makes to the catalogue of names. This is the catalogue's command.
package struct CatalogueBatch: Equatable, Sendable, WireCodable {
    package enum Change: Equatable, Sendable {
        /// Registers a cluster unless another one has its name.
        case claim(Registration)
        /// Registers a cluster beside any others of its name.
        case add(Registration)
        /// Registers a restored cluster in place of the others, unless it is registered already.
        case replace(Registration)
        /// Takes back the claim of the batch's node.
        case withdraw(ClusterID)
        /// Removes a deleted cluster.
        case release(ClusterID)
    }

    /// Orders the batches of a node. The catalogue ignores one that a later one has overtaken.
    package struct Stamp: Comparable, Sendable, WireCodable {
        package var incarnation: UInt64
        package var number: UInt64

        package init(incarnation: UInt64, number: UInt64) {
            self.incarnation = incarnation
            self.number = number
        }

        package static func < (left: Stamp, right: Stamp) -> Bool {
            (left.incarnation, left.number) < (right.incarnation, right.number)
        }

        package func encode(into buffer: inout ByteBuffer) {
            buffer.writeLittle(incarnation)
            buffer.writeLittle(number)
        }

        package init(from reader: inout WireReader) throws(WireError) {
            self.init(incarnation: try reader.integer(), number: try reader.integer())
        }
    }

    package var node: NodeID
    package var stamp: Stamp
    package var changes: [Change]

    package init(node: NodeID, stamp: Stamp, changes: [Change]) {
        self.node = node
        self.stamp = stamp
        self.changes = changes
    }

    package func encode(into buffer: inout ByteBuffer) {
        buffer.writeIdentifier(node)
        stamp.encode(into: &buffer)
        buffer.writeList(changes) { $1.encode(into: &$0) }
    }

    package init(from reader: inout WireReader) throws(WireError) {
        self.init(
            node: try reader.identifier(), stamp: try Stamp(from: &reader),
            changes: try reader.values(limit: Limits.clustersPerPage))
    }
}

extension CatalogueBatch.Change: WireCodable {
    /// What the change may add to the catalogue.
    package var registration: Registration? {
        switch self {
        case .claim(let row), .add(let row), .replace(let row): row
        case .withdraw, .release: nil
        }
    }

    private var kind: UInt8 {
        switch self {
        case .claim: 0
        case .add: 1
        case .replace: 2
        case .withdraw: 3
        case .release: 4
        }
    }

    package func encode(into buffer: inout ByteBuffer) {
        buffer.writeLittle(kind)
        switch self {
        case .claim(let row), .add(let row), .replace(let row): row.encode(into: &buffer)
        case .withdraw(let cluster), .release(let cluster): buffer.writeIdentifier(cluster)
        }
    }

    package init(from reader: inout WireReader) throws(WireError) {
        switch try reader.integer(as: UInt8.self) {
        case 0: self = .claim(try Registration(from: &reader))
        case 1: self = .add(try Registration(from: &reader))
        case 2: self = .replace(try Registration(from: &reader))
        case 3: self = .withdraw(try reader.identifier())
        case 4: self = .release(try reader.identifier())
        case let kind: throw WireError(.malformed, "unknown change of the catalogue: \(kind)")
        }
    }
}
