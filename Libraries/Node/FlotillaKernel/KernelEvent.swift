import FlotillaFleet
import FlotillaStorage
import FlotillaWire

/// An event in the kernel that the node writes to its log output.
package enum KernelEvent: Sendable, Equatable {
    // MARK: Other nodes

    case peerUp(NodeName, NodeAddress)
    case peerDown(NodeName, reason: String)
    /// This node or the other node refused a connection.
    case peerRefused(reason: String)
    /// Another node was refused because it runs on an outdated copy of its data directory. `sign` describes the
    /// evidence.
    case peerHasForgotten(NodeName, sign: String)
    /// The listed nodes restarted with empty data directories, and the clusters on this node are missing `members`
    /// members as a result. An empty list means that the problem is resolved. If only one node is listed, its members
    /// are replaced after `timeout`.
    case nodesAreEmpty([NodeName], members: Int, patience: Duration?)
    /// The members of a node that restarted with an empty data directory are not being rebuilt. The node has connected
    /// to this node, but cannot be reached at its advertised address.
    case emptyNodeIsOutOfReach(NodeName, NodeAddress)
    /// This node retains many records of deleted clusters, because the nodes in `unheardBy` have not confirmed the
    /// deletions.
    case manyDeletions(Int, limit: Int, unheardBy: [NodeName])
    /// Another node advertises this node's address.
    case addressShared(NodeAddress, with: NodeName)

    // MARK: The fleet

    /// A node's status in the fleet has changed, for example to replaced or forgotten.
    case nodeMarked(NodeName, NodeID, NodeMark)
    /// An operator has removed this node from the fleet with `node forget`, so the node no longer serves requests.
    case forgottenByFleet
    /// This node has marked its data directory with a format level. The node can no longer be rolled back to a release
    /// that does not support the level.
    case formatLevelTaken(FormatLevel)
    /// A member on this node and a member on another node belong to different clusters with the same name. `areSingle`
    /// is `true` if both clusters have only one member.
    case duplicateName(ServerID, ClusterID, other: ServerID, ClusterID, areSingle: Bool)
    /// A new cluster's first election is blocked, because another cluster may already have the same name.
    case firstElectionWaits(ServerID, reason: String)
    /// A staged member was deleted. Its data is still in the backup.
    case restoreAbandoned(ServerID, reason: String)
    case fleetAdopted(FleetID)
    /// Another node has connected to this empty node, which therefore joins that node's fleet.
    case fleetClaimed(by: Hello.Node)
    case censusBegun(Ballot, reason: String)
    case censusFailed(Ballot, reason: String)
    case censusFinished(Ballot, names: Int)
    /// This node has caught up in all clusters that count on it.
    case ready

    // MARK: Healing

    case stepTaken(ClusterName, MemberReplacementPlanner.Step, reason: String)
    case leaderBalanced(ClusterName, to: NodeName)
    case leaderUnwilling(ClusterName, to: NodeName)
    /// A member lacks the memory or disk space to catch up.
    case memberStarved(ServerID)

    // MARK: Clients

    /// A client has requested a change to the named cluster, or to the node if the cluster is `nil`.
    case changeRequested(Caller, FrameType, of: ClusterName?)
    /// The access file forbids a client's request. `isDone` is `true` if the request was executed anyway, because the
    /// access file is in trial mode.
    case requestForbidden(Caller, reason: String, isDone: Bool)
    /// The number of further forbidden requests in the last second that were not reported individually.
    case moreRequestsForbidden(Int)

    // MARK: Servers

    case leaderChanged(ServerID, leader: ServerID?, term: Term)
    case serverStarted(ServerID, ClusterID)
    case serverDeleted(ServerID, ClusterID)
    /// The files of a deleted member are retained at the given path for the given number of days.
    case dataKept(ServerID, at: String, days: Int)
    /// The files of a deleted member were removed instead of being retained for recovery.
    case dataNotKept(ServerID, reason: String)
    /// An operator has stopped a member. The member starts again at an operator's request or when its node restarts.
    case serverStopped(ServerID)
    /// A member has entered the `lost` state because its data is unusable, and no longer participates in its cluster.
    /// The `ServerID` is `nil` if the member's name cannot be read.
    case serverLost(ServerUID, ServerID?, reason: String)
    /// A member on this node was quarantined, because a shrink made a member on another node the cluster's only member.
    case serverLeftBehind(ServerID, by: NodeName)
    /// A leader on this node has replaced a `lost` member on another node.
    case memberReplaced(ClusterName, NodeName)
    /// A member's snapshot or state is permanently corrupted. The member asks its leader for a replacement, and
    /// continues to vote until it is replaced.
    case serverDamaged(ServerID, reason: String)
    /// A leader on this node has completed the move of a member to another node by removing the old member.
    case memberMoved(ServerID, to: NodeName)
    /// A leader on this node has ended a member's move early by removing either the old or the new member.
    case moveEndedEarly(removed: ServerID, reason: String)
    /// Another node reported that a local member's cluster was deleted, but the member is kept. After a shrink, the
    /// report may refer to a different history of the cluster.
    case endRefused(ServerID, toldBy: NodeName)
    /// Another node has rejected the request to start its member of a cluster.
    case memberRefused(ClusterName, NodeName, reason: String)

    // MARK: State machines

    /// A member's state machine has failed, and the member has stopped applying commands.
    case machineHalted(ServerID, String)
    /// Members of a cluster have applied the same entries and have different replies or states.
    case membersDiffer(MemberDifference)
    /// An effect of a state machine was not carried out.
    case effectDropped(ServerID, reason: String)
    /// A member has skipped a command that it cannot decode and that no leader has validated. `total` is the number of
    /// commands that the member has skipped since startup.
    case commandsSkipped(ServerID, at: LogIndex, reason: String, total: UInt64)
    /// A state machine has started to use a large share of the node's time. Applying an entry takes `nanoseconds` on
    /// average.
    case machineIsSlow(ServerID, nanoseconds: UInt64)
    /// A state machine trapped on a query or while decoding a command. The node rejected the request instead of
    /// crashing.
    case trapCaught(ServerID)
    /// A snapshot was restored without the listed fields, because the running code does not have those fields.
    case lostFields(ServerID, [String], keptAt: String)
    /// A normally fast state machine took `milliseconds` for one step while a background job held a copy of its state.
    /// The usual cause is copy-on-write.
    case copiedState(ServerID, milliseconds: UInt64)

    // MARK: Storage

    /// A segment is corrupted, and the member has started to fetch the segment's entries from other members.
    case repairBegan(ServerID, segment: UInt64)
    /// The repair of a corrupted segment has finished.
    case repairEnded(ServerID, entries: Int)
    /// A member could not read one of its files, and will retry the read.
    case readFailed(ServerID, reason: String)
    case snapshotFailed(ServerID, String)
    /// The disk has no space for segments or snapshots.
    case dataDiskFull(reason: String)
    /// A member has stopped retaining the log entries that start at `from` for its slowest readers. The readers are the
    /// listed members, or clients if the list is empty.
    case logNotKept(ServerID, from: LogIndex, members: [ServerID])
    /// The node lacks the disk space or memory for new commands. Its leaders transfer leadership in clusters where a
    /// majority has capacity.
    case outOfRoom(reason: String, leaders: Int)
    case roomAgain(after: Duration)
    /// The disk of the write-ahead log is too slow, so the leaders on this node transfer leadership.
    case diskSlow(DiskReport)
    /// The disk of the write-ahead log is fast enough again. `longestWait` is the longest time during which no pending
    /// record became durable.
    case diskRecovered(after: Duration, longestWait: Duration)

    // MARK: Clocks

    /// This node's wall clock has jumped forward, or backward if the duration is negative.
    case clockJumped(by: Duration)
}
