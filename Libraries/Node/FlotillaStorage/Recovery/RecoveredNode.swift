import FlotillaWire

/// The state of a node as recovery has found it on disk.
package struct RecoveredNode {
    /// The intact members, in the order of their creation.
    package var servers: [RecoveredServer]
    /// The members whose data is unusable, in ascending order of their UIDs. For each member that has a `corruption`,
    /// the caller must append a `serverLost` record to the write-ahead log, unless `mayComeBack` is true.
    package var lost: [LostServer]
    /// The other nodes that this node has recorded as peers, in ascending order of their IDs.
    package var peers: [KnownPeer]
    /// The deleted members, in ascending order of their UIDs.
    package var tombstones: [Tombstone]
    /// Deleted members whose files still exist.
    package var deletedDirectories: [ServerUID] = []
    /// The approved state machine versions; `nil` if none were saved or the file can't be read.
    package var approvals: [Approval]?
    /// The node's copy of the roster, the table of the fleet's nodes; `nil` if no copy was saved or the file can't be
    /// read.
    package var roster: Roster?
    /// The names that the fleet's trees have used; `nil` if none were saved or the file can't be read.
    package var treeNames: UsedTreeNames?
    /// The members whose state cannot be trusted; `nil` if none were saved or the file can't be read.
    package var distrusted: [ServerUID: Distrust]?
    /// The contents of the file `restores`, or `nil` if the file is missing or corrupted.
    package var restores: [ServerUID: RestoreDecision]?
    /// The format level that is recorded in the data directory's identity file.
    package var formatLevel = FormatLevel.original
    /// For each full write-ahead log file, the members that have entries in the file. The oldest file is first.
    package var closedFiles: [WALFileContents]
    /// The state with which the `WriteAheadLog` resumes writing.
    package var start: WALStart
    /// Statistics about the data that recovery has read.
    package var report: RecoveryReport
}

extension RecoveredNode {
    /// The state of a new node with an empty disk.
    package init(nodeID: NodeID) {
        self.init(
            servers: [], lost: [], peers: [], tombstones: [], closedFiles: [], start: WALStart(nodeID: nodeID),
            report: RecoveryReport())
    }

    /// Whether the node has never recorded a peer or hosted a member.
    package var isFresh: Bool { servers.isEmpty && lost.isEmpty && tombstones.isEmpty && peers.isEmpty }
}

/// Statistics about a recovery, for display to operators.
package struct RecoveryReport: Equatable, Sendable {
    /// The number of write-ahead log files that contained batches.
    package var files = 0
    /// The size of all batches in bytes, including padding.
    package var bytes: UInt64 = 0
    /// The number of write-ahead log batches that were read.
    package var batches: UInt64 = 0
    /// The number of records in all batches that were read.
    package var records: UInt64 = 0
    /// The number of bytes in torn (partially written) batches. No record in these batches was reported as durable.
    package var tornBytes: UInt64 = 0
    /// The corruption that caused no data loss.
    package var harmless: [Corruption] = []
    /// How long the recovery took, in nanoseconds. The caller sets it, because recovery reads no clock.
    package var nanoseconds: UInt64 = 0

    package init() {}
}

/// A member whose data is corrupted. Under this UID, the member never again votes, acknowledges entries or counts
/// towards a majority.
package struct LostServer: Sendable {
    /// The member's UID.
    package var uid: ServerUID
    /// The parameters with which the member was created; `nil` if they can't be read.
    package var creation: ServerCreation?
    /// The corruption that made the member unusable; `nil` if the write-ahead log records that the member was already
    /// `lost` at an earlier startup.
    package var corruption: Corruption?

    /// Whether the member is unusable because of a disk read error, so that the next startup may find its data intact.
    /// Until then, the member's entries in the write-ahead log must be kept.
    package var mayComeBack: Bool { corruption?.isRefusal ?? false }

    package init(uid: ServerUID, creation: ServerCreation?, corruption: Corruption?) {
        self.uid = uid
        self.creation = creation
        self.corruption = corruption
    }
}
