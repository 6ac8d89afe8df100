import NIOCore

/// The names that a fleet's trees have or once had. A gateway creates a store only under an unused name, because
/// clients would take an empty replacement of a deleted store for their own data.
///
/// Nodes exchange and merge these sets, which only grow. A set contains hashes, so it does not reveal the names.
package struct UsedTreeNames: Equatable, Sendable {
    /// The maximum number of names. A full set treats every name as used, so that no name is ever forgotten.
    package static let limit = 65_536
    package static let byteCountMax = 4 + 16 * limit
    /// Stands for the cluster of a name that several clusters have used.
    private static let several: UInt64 = 0

    /// The lower half of the cluster's ID, for the hash of each name.
    private var clusters: [UInt64: UInt64] = [:]

    package init() {}

    package init(_ name: ClusterName, usedBy cluster: ClusterID) { clusters = [Self.key(name): cluster.low] }

    package var isEmpty: Bool { clusters.isEmpty }

    /// Returns whether a tree other than `cluster` has used a name.
    package func wasUsed(_ name: ClusterName, besides cluster: ClusterID?) -> Bool {
        clusters[Self.key(name)].map { $0 != cluster?.low } ?? (clusters.count >= Self.limit)
    }

    /// Adds the names of another set, and returns whether this set has changed.
    package mutating func merge(_ other: UsedTreeNames) -> Bool {
        var hasChanged = false
        for (key, cluster) in other.sorted {
            let known = clusters[key]
            guard known != cluster, known != Self.several, known != nil || clusters.count < Self.limit else { continue }
            clusters[key] = known == nil ? cluster : Self.several
            hasChanged = true
        }
        return hasChanged
    }

    private var sorted: [(key: UInt64, value: UInt64)] { clusters.sorted { $0.key < $1.key } }

    private static func key(_ name: ClusterName) -> UInt64 { Placement.hash(name.description) }

    package func encode(into buffer: inout ByteBuffer) {
        buffer.writeList(sorted) { buffer, row in
            buffer.writeLittle(row.key)
            buffer.writeLittle(row.value)
        }
    }

    package init(from reader: inout WireReader) throws(WireError) {
        let rows = try reader.list(limit: Self.limit) { (reader) throws(WireError) -> (UInt64, UInt64) in
            (try reader.integer(), try reader.integer())
        }
        clusters = Dictionary(rows) { _, _ in Self.several }
    }
}
