import FlotillaWire
import NIOCore

/// A run of consecutive encoded entries of one member's log.
package struct EntriesRecord: Sendable {
    /// The member whose Raft log the entries belong to.
    package var uid: ServerUID
    /// The number of times that the member had truncated its Raft log when the entries were appended.
    package var epoch: LogEpoch
    /// The index of the first entry.
    package var first: LogIndex
    /// The number of entries, at least one.
    package var count: Int
    /// The term of the last entry.
    package var lastTerm: Term
    /// The encoded entries, back to back. The write-ahead log writes these bytes unchanged, so their checksums must
    /// already be correct.
    package var bytes: ByteBuffer

    package init(uid: ServerUID, epoch: LogEpoch, first: LogIndex, count: Int, lastTerm: Term, bytes: ByteBuffer) {
        self.uid = uid
        self.epoch = epoch
        self.first = first
        self.count = count
        self.lastTerm = lastTerm
        self.bytes = bytes
    }

    /// The index of the last entry.
    package var last: LogIndex { first + (count - 1) }
}

/// The parameters with which a member was created.
package struct ServerCreation: Equatable, Sendable {
    /// The member's UID, which identifies its storage.
    package var uid: ServerUID
    /// The ID of the member's cluster.
    package var clusterID: ClusterID
    /// The name of the member's cluster.
    package var clusterName: ClusterName
    /// The member's name.
    package var id: ServerID
    /// The name of the state machine's type.
    package var machine: String
    /// The state machine's configuration, in the state machine's own encoding.
    package var machineConfiguration: ByteBuffer
    /// The members of the cluster at index 0.
    package var initial: ClusterConfiguration
    /// When the member was created, in nanoseconds since 1970 by the clock of the creating node. Intended for display.
    package var createdAt: UInt64

    package init(
        uid: ServerUID, clusterID: ClusterID, clusterName: ClusterName, id: ServerID, machine: String,
        machineConfiguration: ByteBuffer, initial: ClusterConfiguration, createdAt: UInt64
    ) {
        self.uid = uid
        self.clusterID = clusterID
        self.clusterName = clusterName
        self.id = id
        self.machine = machine
        // Copy the bytes, because a slice would keep its whole source buffer in memory as long as the member exists.
        self.machineConfiguration =
            machineConfiguration.readableBytes == 0
            ? ByteBuffer() : ByteBuffer(bytes: machineConfiguration.readableBytesView)
        self.initial = initial
        self.createdAt = createdAt
    }
}

/// The record of a deleted member. The node uses the tombstone to tell a member that was offline that its cluster was
/// deleted. A member also leaves a tombstone if its cluster never started, or if a new member replaced it on the same
/// node.
package struct Tombstone: Equatable, Sendable {
    /// The member's UID.
    package var uid: ServerUID
    /// The ID of the deleted member's cluster.
    package var clusterID: ClusterID
    /// The index of the log entry that deleted the cluster; zero if the cluster still exists or never started.
    package var index: LogIndex
    /// The term of the log entry that deleted the cluster. If there is no such entry, the value is `serverOnly` if the
    /// cluster still exists, and zero if the cluster's start was abandoned.
    package var term: Term

    /// The value of `term` if only the member was deleted, and not its cluster.
    package static let serverOnly = Term(1)

    /// Whether the whole cluster was deleted or abandoned, and not only this member. Tombstones from earlier releases
    /// don't make this distinction, and are treated as an abandoned cluster start.
    package var isOfCluster: Bool { index > .zero || term == .zero }

    /// Creates a special tombstone that represents no member. It records that the node has dropped the tombstones of
    /// deletions up to `time`, in nanoseconds since 1970, although not all nodes had learned of those deletions.
    package init(droppedAt time: UInt64) {
        self.init(uid: ServerUID(high: 1, low: time), clusterID: .none, index: .zero, term: Self.serverOnly)
    }

    /// The time that was passed to `init(droppedAt:)`; `nil` for an ordinary tombstone of a member.
    package var droppedAt: UInt64? { clusterID == .none && uid.high == 1 ? uid.low : nil }

    package init(uid: ServerUID, clusterID: ClusterID, index: LogIndex, term: Term) {
        self.uid = uid
        self.clusterID = clusterID
        self.index = index
        self.term = term
    }
}

/// The information that the write-ahead log stores about another node.
package struct KnownPeer: Equatable, Sendable {
    /// The node's ID.
    package var nodeID: NodeID
    /// The node's name.
    package var name: NodeName
    /// The last known address that the node listens on.
    package var address: NodeAddress
    /// The highest incarnation (startup count) that has been seen for the node.
    package var incarnation: Incarnation
    /// The random number that the node chose at the startup with this incarnation; 0 if unknown. Used to detect a node
    /// that runs on an old copy of its data directory.
    package var start: UInt64

    /// Creates the record of a node that an operator has removed from the fleet. An impossible incarnation and address
    /// mark the record. Older releases ignore such an incarnation.
    package init(forgotten nodeID: NodeID, name: NodeName) {
        self.init(nodeID: nodeID, name: name, address: Self.nowhere, incarnation: Incarnation(UInt64.max))
    }

    private static let nowhere = NodeAddress(host: "0.0.0.0", port: 1)

    /// Whether the node was removed from the fleet and must not join again.
    package var isForgotten: Bool { incarnation.rawValue == UInt64.max && address == Self.nowhere }

    package init(nodeID: NodeID, name: NodeName, address: NodeAddress, incarnation: Incarnation, start: UInt64 = 0) {
        self.start = start
        self.nodeID = nodeID
        self.name = name
        self.address = address
        self.incarnation = incarnation
    }
}

/// A record of the write-ahead log. Records become durable in the order in which they are appended.
///
/// `serverCreated` must come before every other record of its member. The log drops a member's records that follow the
/// member's `serverLost` or `serverDeleted` record.
package enum WALRecord: Sendable {
    /// Entries of a member's Raft log. If the first index is not above the log's last index, the entries replace all
    /// entries from that first index on.
    case entries(EntriesRecord)
    /// A member's term and vote.
    case hardState(ServerUID, HardState)
    /// A member truncated its Raft log, which removed all entries from the given index on.
    case truncated(ServerUID, from: LogIndex)
    /// A member was created.
    indirect case serverCreated(ServerCreation)
    /// A member was deleted. Only its tombstone remains.
    case serverDeleted(ServerUID, ClusterID, index: LogIndex, term: Term)
    /// The last index that a member has applied. The index must not exceed the member's last durable entry.
    case lastApplied(ServerUID, LogIndex)
    /// A durable snapshot covers the member's entries up to and including this index and term.
    case snapshotFloor(ServerUID, LogIndex, Term)
    /// The index and term of the last entry in a member's Raft log when this file was started. Every entry up to that
    /// index must be in a write-ahead log file, in a segment, or covered by a snapshot. Only the `WriteAheadLog` writes
    /// this record, in its checkpoints.
    case logEnd(ServerUID, LogIndex, Term)
    /// This node has discovered another node, or the other node's details have changed.
    indirect case peer(KnownPeer)
    /// A member's data is corrupted. Under this UID, the member never again votes, acknowledges entries or counts
    /// towards a majority. Only the member's `serverDeleted` record may follow. The member's `serverCreated` record may
    /// be missing from the log.
    case serverLost(ServerUID)
    /// The files before this sequence number are no longer needed. Their entries are in segments, covered by snapshots,
    /// rewritten to a later file, or truncated. The log reuses or deletes these files once this record is durable.
    case filesReleased(oldest: UInt64)

    /// The member that the record belongs to; `nil` if the record does not belong to a member.
    package var uid: ServerUID? {
        switch self {
        case .entries(let record): record.uid
        case .hardState(let uid, _), .truncated(let uid, _), .serverDeleted(let uid, _, _, _),
            .lastApplied(let uid, _), .snapshotFloor(let uid, _, _), .logEnd(let uid, _, _),
            .serverLost(let uid):
            uid
        case .serverCreated(let creation): creation.uid
        case .peer, .filesReleased: nil
        }
    }
}
