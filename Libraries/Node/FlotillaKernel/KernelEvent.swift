import FlotillaFleet
import FlotillaStorage
import FlotillaWire

/// An event in the kernel that the node writes to its log output.
package enum KernelEvent: Sendable, Equatable {
    case engine(EngineEvent)

    // MARK: Other nodes

    /// The listed nodes restarted with empty data directories, and the clusters on this node are missing `members`
    /// members as a result. An empty list means that the problem is resolved. If only one node is listed, its members
    /// are replaced after `timeout`.
    case nodesAreEmpty([NodeName], members: Int, patience: Duration?)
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

    // MARK: Members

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
    case serverExcluded(ServerID, by: NodeName)
    /// A leader on this node has replaced a `lost` member on another node.
    case memberReplaced(ClusterName, NodeName)
    /// A leader on this node has completed the move of a member to another node by removing the old member.
    case memberMoved(ServerID, to: NodeName)
    /// A leader on this node has ended a member's move early by removing either the old or the new member.
    case moveEndedEarly(removed: ServerID, reason: String)
    /// Another node reported that a local member's cluster was deleted, but the member is kept. After a shrink, the
    /// report may refer to a different history of the cluster.
    case endRefused(ServerID, toldBy: NodeName)
    /// Another node has rejected the request to start its member of a cluster.
    case memberRefused(ClusterName, NodeName, reason: String)
}
