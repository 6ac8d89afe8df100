import NIOCore

/// A record in the catalogue that assigns a name to a cluster.
package struct Registration: Hashable, Sendable, WireCodable {
    package var name: ClusterName
    package var cluster: ClusterID
    /// The node that is creating the cluster, and that may withdraw the registration by abandoning the creation. `nil`
    /// once the creation can no longer be abandoned.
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
        /// Registers a cluster unless another cluster has the name.
        case claim(Registration)
        /// Registers a cluster, and keeps any other clusters with the same name.
        case add(Registration)
        /// Registers a restored cluster, and removes other clusters with the same name. Does not replace any cluster if
        /// the restored cluster is already registered.
        case replace(Registration)
        /// Removes the registration of a cluster whose creation was abandoned, if the node that sent the batch had
        /// registered the cluster with `claim`.
        case withdraw(ClusterID)
        /// Removes a deleted cluster.
        case release(ClusterID)
    }

    /// The sequence number that orders the `CatalogueBatch` commands of one node. The catalogue ignores a batch that
    /// arrives after a batch with a later stamp from the same node.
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
    /// The registration that the change may add to the catalogue.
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
