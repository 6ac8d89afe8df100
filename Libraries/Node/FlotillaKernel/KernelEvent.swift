import FlotillaStorage
import FlotillaWire

/// Something that has happened in the kernel and belongs in the log of the process.
public enum KernelEvent: Sendable, Equatable {
    // MARK: Other nodes

    case peerUp(NodeName, NodeAddress)
    case peerDown(NodeName, reason: String)
    /// A connection was refused, by this side or the other.
    case peerRefused(reason: String)
    /// Another node runs on an old copy of its data directory. It may not connect.
    case peerHasForgotten(NodeName, sign: String)
    /// These nodes came back with empty data directories, so the clusters of this node miss so many members. No nodes:
    /// all is well again. If it is one node, its members are replaced after `patience`.
    case nodesAreEmpty([NodeName], members: Int, patience: Duration?)
    /// No members are placed on a node that came back empty: it is connected, but this node can't reach it at its own
    /// address.
    case emptyNodeIsOutOfReach(NodeName, NodeAddress)
    /// Many clusters were deleted and `unheardBy` have not heard of that.
    case manyDeletions(Int, limit: Int, unheardBy: [NodeName])

    // MARK: The fleet

    /// The mark of a node has changed.
    case nodeMarked(NodeName, NodeID, NodeMark)
    /// The fleet has forgotten this node, which serves nothing any more.
    case forgottenByFleet
    /// This node has marked its data directory with a format level. It can't go back to a release without that level.
    case formatLevelTaken(FormatLevel)
    /// A server here and one on another node belong to different clusters of the same name. `areSingle`: both have one
    /// member only.
    case duplicateName(ServerID, ClusterID, other: ServerID, ClusterID, areSingle: Bool)
    /// A new cluster elects no leader, because its name may be taken.
    case firstElectionWaits(ServerID, reason: String)

    // MARK: Clients

    /// A client has asked for a change of the cluster, or of the node if none is named.
    case changeRequested(Caller, FrameType, of: ClusterName?)
    /// The access file does not allow what a client has asked for. It is done all the same if the file is only tried.
    case requestForbidden(Caller, reason: String, isDone: Bool)
    /// The file has not allowed so many others in the last second.
    case moreRequestsForbidden(Int)

    // MARK: Servers

    case leaderChanged(ServerID, leader: ServerID?, term: Term)
    case serverStarted(ServerID, ClusterID)
    case serverDeleted(ServerID, ClusterID)
    /// The data of a deleted server is kept for some days.
    case dataKept(ServerID, at: String, days: Int)
    /// The data of a deleted server is gone.
    case dataNotKept(ServerID, reason: String)
    /// An operator has stopped a server. It starts again when it is told to, or with its node.
    case serverStopped(ServerID)
    /// The data of a server can't be trusted any more, so it takes part in nothing. Its `ServerID` is `nil` if that
    /// can't be read.
    case serverLost(ServerUID, ServerID?, reason: String)
    /// Another member has gone on alone. This server takes part in nothing any more.
    case serverLeftBehind(ServerID, by: NodeName)
    /// A leader here has replaced a lost member on another node.
    case memberReplaced(ClusterName, NodeName)
    /// The snapshot or the state of a server is wrong for good. It asks its leader to replace it, and votes until then.
    case serverDamaged(ServerID, reason: String)
    /// A leader here has removed the old member of a move.
    case memberMoved(ServerID, to: NodeName)
    /// A leader here has ended a move by removing one of its two members early.
    case moveEndedEarly(removed: ServerID, reason: String)
    /// A node says that the cluster of a server was deleted, but that may have been another history. The server stays.
    case endRefused(ServerID, toldBy: NodeName)
    /// Another node does not start its member of a cluster.
    case memberRefused(ClusterName, NodeName, reason: String)

    // MARK: State machines

    /// A state machine has failed and applies nothing more.
    case machineHalted(ServerID, String)
    /// Members of a cluster have applied the same entries and have different replies or states.
    case membersDiffer(MemberDifference)
    /// An effect of a state machine was not carried out.
    case effectDropped(ServerID, reason: String)
    /// A server has skipped a command that no leader has checked and that it can't read. `total` counts all since its start.
    case commandsSkipped(ServerID, at: LogIndex, reason: String, total: UInt64)
    /// A state machine has begun to take much of the node's time. An entry takes `nanoseconds` on average.
    case machineIsSlow(ServerID, nanoseconds: UInt64)
    /// A state machine has trapped on a query or a command, and the node has refused it instead of ending.
    case trapCaught(ServerID)

    // MARK: Storage

    /// A segment is damaged. Its entries are fetched from other members.
    case repairBegan(ServerID, segment: UInt64)
    /// The segment is whole again.
    case repairEnded(ServerID, entries: Int)
    /// A file of a server could not be read. The server tries again.
    case readFailed(ServerID, reason: String)
    case snapshotFailed(ServerID, String)
    /// The disk has no room for segments or snapshots.
    case dataDiskFull(reason: String)
    /// A server no longer keeps its log from an entry on for its slowest readers: these members, or else clients.
    case logNotKept(ServerID, from: LogIndex, members: [ServerID])
    /// The node has no room for commands. Its leaders hand over where a majority has room.
    case outOfRoom(reason: String, leaders: Int)
    case roomAgain(after: Duration)
    /// The disk of the write-ahead log is too slow for leaders, and they hand over.
    case diskSlow(DiskReport)
    /// The disk is fast enough again. `longestWait` is the longest time in which nothing became durable.
    case diskRecovered(after: Duration, longestWait: Duration)

    // MARK: Clocks

    /// The wall clock of this node has jumped ahead; back if the duration is less than zero.
    case clockJumped(by: Duration)
}
