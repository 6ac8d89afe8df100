import FlotillaWire

/// Read-only views of the fleet for the simulator and for tests.
extension Kernel {
    /// Whether the current version of the roster, the list of the fleet's nodes, is saved on disk.
    package var isRosterSaved: Bool { rosterBook.isSaved }

    /// The number of deleted clusters of which this node keeps a record.
    package var rememberedEnds: Int { deletions.endCount }

    /// Returns whether this node has a record that `cluster` was deleted.
    package func remembersEnd(of cluster: ClusterID) -> Bool { deletions.end(of: cluster) != nil }
}
