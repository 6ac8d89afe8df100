import NIOCore

/// Tells a node how to finish the restore of a staged member. Nodes also store decisions in the file `restores`.
package struct RestoreDecision: Equatable, Sendable {
    /// The cluster that must be deleted before the staged member may serve.
    package struct Replaced: Equatable, Sendable {
        package var cluster: ClusterID
        /// The only term whose leader may delete the cluster. A delayed request therefore cannot delete a cluster that a
        /// later leader has reported as kept.
        package var term: Term
        /// How long the name stays unused after the deletion, so that the old cluster's leases run out.
        package var pauseMilliseconds: UInt32

        package init(cluster: ClusterID, term: Term, pauseMilliseconds: UInt32 = 0) {
            (self.cluster, self.term, self.pauseMilliseconds) = (cluster, term, pauseMilliseconds)
        }
    }

    package var replaced: Replaced?
    /// The last entry that the client has uploaded. The member may have lost entries if its node has restarted since.
    package var lastIndex: LogIndex
    /// The new cluster's first configuration, in which the staged member is the only voter. If it is `nil`, the node only
    /// deletes the old cluster and holds the name, and the upload follows.
    package var members: ClusterConfiguration?
    /// Whether the member only answers queries, until it is unfrozen.
    package var isFrozen: Bool

    package init(replaced: Replaced? = nil, lastIndex: LogIndex, members: ClusterConfiguration?, isFrozen: Bool = false)
    {
        (self.replaced, self.lastIndex, self.members, self.isFrozen) = (replaced, lastIndex, members, isFrozen)
    }
}

extension RestoreDecision: WireCodable {
    /// The maximum size of an encoded decision.
    package static let byteCountMax = 32 << 10

    package func encode(into buffer: inout ByteBuffer) {
        buffer.writeBool(replaced != nil)
        if let replaced {
            buffer.writeIdentifier(replaced.cluster)
            buffer.writeLittle(replaced.term.rawValue)
            buffer.writeLittle(replaced.pauseMilliseconds)
        }
        buffer.writeLittle(lastIndex.rawValue)
        var configuration = ByteBuffer()
        members?.encodeWhole(into: &configuration)
        buffer.writeBlock(configuration)
        buffer.writeBool(isFrozen)
    }

    package init(from reader: inout WireReader) throws(WireError) {
        if try reader.bool() {
            replaced = Replaced(
                cluster: try reader.identifier(), term: try reader.term(), pauseMilliseconds: try reader.integer())
        }
        lastIndex = try reader.index()
        var configuration = WireReader(try reader.block(limit: Self.byteCountMax))
        if configuration.remaining > 0 { members = try ClusterConfiguration(whole: &configuration) }
        isFrozen = try reader.bool()
    }
}
