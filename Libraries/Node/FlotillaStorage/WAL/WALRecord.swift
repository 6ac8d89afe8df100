import FlotillaWire
import NIOCore

/// A run of consecutive encoded entries of one server's log.
public struct EntriesRecord: Sendable {
    /// The server.
    public var uid: ServerUID
    /// How often the server's log had been truncated when the entries were appended.
    public var epoch: LogEpoch
    /// The index of the first entry.
    public var first: LogIndex
    /// The number of entries, at least one.
    public var count: Int
    /// The term of the last entry.
    public var lastTerm: Term
    /// The encoded entries, back to back. The log writes them as they are, so their checksums must be right.
    public var bytes: ByteBuffer

    public init(uid: ServerUID, epoch: LogEpoch, first: LogIndex, count: Int, lastTerm: Term, bytes: ByteBuffer) {
        self.uid = uid
        self.epoch = epoch
        self.first = first
        self.count = count
        self.lastTerm = lastTerm
        self.bytes = bytes
    }

    /// The index of the last entry.
    public var last: LogIndex { first + (count - 1) }
}

/// The parameters with which a server was created.
public struct ServerCreation: Equatable, Sendable {
    /// The server's UID, which identifies its storage.
    public var uid: ServerUID
    /// The ID of its cluster.
    public var clusterID: ClusterID
    /// The name of its cluster.
    public var clusterName: ClusterName
    /// The server's name.
    public var id: ServerID
    /// The name of the state machine's type.
    public var machine: String
    /// The configuration of the state machine, as the machine has encoded it.
    public var machineConfiguration: ByteBuffer
    /// The members of the cluster at index 0.
    public var initial: ClusterConfiguration
    /// When the server was created, in nanoseconds since 1970 by the clock of the creating node. For people.
    public var createdAt: UInt64

    public init(
        uid: ServerUID, clusterID: ClusterID, clusterName: ClusterName, id: ServerID, machine: String,
        machineConfiguration: ByteBuffer, initial: ClusterConfiguration, createdAt: UInt64
    ) {
        self.uid = uid
        self.clusterID = clusterID
        self.clusterName = clusterName
        self.id = id
        self.machine = machine
        // Copied: a slice would keep the whole buffer that it comes from in memory, as long as the server exists.
        self.machineConfiguration =
            machineConfiguration.readableBytes == 0
            ? ByteBuffer() : ByteBuffer(bytes: machineConfiguration.readableBytesView)
        self.initial = initial
        self.createdAt = createdAt
    }
}

/// The record of a deleted server. It tells a member that comes back late that its cluster was deleted. A server also
/// leaves one if its cluster never started, or if a new member took its place on the node.
public struct Tombstone: Equatable, Sendable {
    /// The server's UID.
    public var uid: ServerUID
    /// The ID of its cluster.
    public var clusterID: ClusterID
    /// The index of the entry that ended the cluster; zero if the cluster still exists or never started.
    public var index: LogIndex
    /// The term of that entry. Without such an entry, `serverOnly` if the cluster still exists, and zero if its start
    /// was given up.
    public var term: Term

    /// The value of `term` if only the server was deleted, and not its cluster.
    public static let serverOnly = Term(1)

    /// Whether the whole cluster is gone, and not only this server. Records of earlier releases don't distinguish the
    /// two, and count as a start that was given up.
    public var isOfCluster: Bool { index > .zero || term == .zero }

    /// Stands for no server. It says that deletions before a time, in nanoseconds since 1970, were forgotten although
    /// not all nodes had heard of them.
    package init(droppedAt time: UInt64) {
        self.init(uid: ServerUID(high: 1, low: time), clusterID: .none, index: .zero, term: Self.serverOnly)
    }

    /// The time given to `init(droppedAt:)`; `nil` for the tombstone of a server.
    package var droppedAt: UInt64? { clusterID == .none && uid.high == 1 ? uid.low : nil }

    public init(uid: ServerUID, clusterID: ClusterID, index: LogIndex, term: Term) {
        self.uid = uid
        self.clusterID = clusterID
        self.index = index
        self.term = term
    }
}

/// What the log remembers about another node.
public struct KnownPeer: Equatable, Sendable {
    /// The node's ID.
    public var nodeID: NodeID
    /// The node's name.
    public var name: NodeName
    /// The last known address that the node listens on.
    public var address: NodeAddress
    /// The highest incarnation seen of the node.
    public var incarnation: Incarnation
    /// The random number of that start; 0 if unknown. It reveals an old copy of the node's disk.
    public var start: UInt64

    /// A node that an operator has removed from the fleet. The impossible incarnation and address mark it. Older
    /// releases ignore such an incarnation.
    package init(forgotten nodeID: NodeID, name: NodeName) {
        self.init(nodeID: nodeID, name: name, address: Self.nowhere, incarnation: Incarnation(UInt64.max))
    }

    private static let nowhere = NodeAddress(host: "0.0.0.0", port: 1)

    /// Whether the node was removed from the fleet and must not join again.
    package var isForgotten: Bool { incarnation.rawValue == UInt64.max && address == Self.nowhere }

    public init(nodeID: NodeID, name: NodeName, address: NodeAddress, incarnation: Incarnation, start: UInt64 = 0) {
        self.start = start
        self.nodeID = nodeID
        self.name = name
        self.address = address
        self.incarnation = incarnation
    }
}

/// A record of the write-ahead log. Records become durable in the order in which they are appended.
///
/// `serverCreated` must come before every other record of its server. The log drops records of a server that follow its
/// `serverLost` or `serverDeleted`.
public enum WALRecord: Sendable {
    /// Entries of a server's log. If the first index is not above the log's last one, they replace everything from
    /// there on.
    case entries(EntriesRecord)
    /// A server's term and vote.
    case hardState(ServerUID, HardState)
    /// A server truncated its log: all entries from an index on are gone.
    case truncated(ServerUID, from: LogIndex)
    /// A server was created.
    indirect case serverCreated(ServerCreation)
    /// A server was deleted. Only its tombstone remains.
    case serverDeleted(ServerUID, ClusterID, index: LogIndex, term: Term)
    /// How far a server has applied its log. The index must not be ahead of the durable entries.
    case lastApplied(ServerUID, LogIndex)
    /// A durable snapshot covers everything up to this index, whose term is given.
    case snapshotFloor(ServerUID, LogIndex, Term)
    /// The last entry of a server's log when the file began, and its term. All entries up to there that are in no later
    /// file must be in segments or below a snapshot. Only the log itself writes this, in its checkpoints.
    case logEnd(ServerUID, LogIndex, Term)
    /// Another node was met, or has changed.
    indirect case peer(KnownPeer)
    /// A server's data is damaged. Under this UID it never votes, acknowledges or counts again, and only its deletion
    /// may follow. The log may not know its creation.
    case serverLost(ServerUID)
    /// No file before this sequence number is needed any more. Its entries are in segments, covered by snapshots,
    /// written again to a later file, or truncated. The log reuses or deletes these files once this record is durable.
    case filesReleased(oldest: UInt64)

    /// The server of the record; `nil` if it belongs to none.
    public var uid: ServerUID? {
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
