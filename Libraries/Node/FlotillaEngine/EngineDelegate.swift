import FlotillaConsensus
import FlotillaWire
import NIOCore

/// Everything that the engine reports to the layer above it, or asks of that layer. A delegate may call the engine from
/// any of these methods. No method is called for a command or Raft message of a member that is on the fast path,
/// unless the delegate has asked for that with `reportEveryTurn`.
package protocol EngineDelegate: AnyObject {
    // MARK: Frames that the engine does not handle

    /// Handles a frame on a connection that has not been admitted as a client's or a peer's connection.
    ///
    /// - Parameter dialled: The peer that this node tried to reach, or `nil` for an incoming connection.
    func receiveHandshake(_ header: FrameHeader, _ body: ByteBuffer, on link: Link, dialled: Peer?) throws(WireError)
    /// Handles a client's frame that contains neither commands nor queries.
    func receiveRequest(_ header: FrameHeader, _ body: ByteBuffer, on link: Link) throws(WireError)
    func receive(_ message: FleetMessage, from peer: Peer, on link: Link)

    // MARK: Peers

    /// Returns whether the engine may connect to the node of a member, which the engine does not know yet.
    func admitNode(of member: Member) -> Bool
    /// Reports that a peer is up, before the engine sends anything about its members to the peer.
    func peerIsComingUp(_ peer: Peer, isNewConnection: Bool)
    /// Reports that a peer is up, after the engine has told its members.
    func peerCameUp(_ peer: Peer, isNewConnection: Bool)
    func peerWentDown(_ peer: Peer)

    // MARK: Members on other nodes

    /// Returns whether `server` may receive a Raft message.
    func admit(_ message: ConsensusMessage, from sender: ServerUID, on peer: Peer, for server: HostedServer) -> Bool
    /// Reports a Raft message for a member that does not run on this node.
    func receivedMessage(forMissing address: ConsensusAddress, from peer: Peer)
    /// Returns whether `server` must ignore an item of a peer's leadership list.
    func hasOtherHistory(_ belief: PeerMessage.Leaderships.Cluster, than server: HostedServer) -> Bool
    /// Reports the clusters in a page of a peer's leadership list.
    func peer(_ peer: Peer, hasListed clusters: [ClusterID])
    /// Reports that a member of the cluster of `server` is not running on its node.
    func memberIsNotListed(_ member: ServerUID, of server: HostedServer, on peer: Peer)
    /// Reports a sign of life from a member of the cluster of `server`, before the Raft core learns of it.
    func memberIsRunning(_ member: ServerUID, of server: HostedServer)
    /// Reports that a member of the cluster of `server` lacks the disk space for a snapshot.
    func memberLacksSpace(_ member: ServerUID, of server: HostedServer, on peer: Peer)

    // MARK: Members on this node

    func roleChanged(_ role: Role, of server: HostedServer)
    func leaderBecameKnown(to server: HostedServer)
    /// Reports that the entry that deletes the cluster is not in the member's log, after entries were discarded.
    func clusterEndTruncated(of server: HostedServer)
    /// Returns the state machine version that the leader `server` should run.
    func versionToRun(_ server: HostedServer) -> MachineVersion
    func changeIsDurable(_ change: MemberLifeChange)
    /// Returns the memory that the state in a snapshot may take, or `nil` if the state may also use the node's reserve.
    func memoryForSnapshot(of server: HostedServer) -> Int?
    /// Reports that the state in a snapshot does not fit into memory.
    ///
    /// - Returns: Whether the delegate has removed the member. Otherwise the member halts until memory is free.
    func endRestore(of server: HostedServer, needing bytes: Int) -> Bool

    // MARK: The end of a member's turn

    func pendingWork(of server: HostedServer) -> PendingWork
    /// Decides whether a member may hold its first election (`passGate`). Called until the delegate calls `removeGate`.
    func checkGate(of server: HostedServer)
    /// Responds to the requests that wait for a membership change, after the member has applied its entries.
    func answerChangeWaiters(of server: HostedServer)
    /// Performs the delegate's last work for a member in this turn, and returns whether that has removed the member.
    func finishTurn(of server: HostedServer) -> Bool
}

/// A message from a peer that concerns the fleet instead of replication.
package enum FleetMessage {
    case peer(PeerMessage, correlation: UInt64)
    case healing(HealingMessage)
}

/// A change to the set of members on this node that has to wait for the write-ahead log.
package enum MemberLifeChange {
    case created(ServerUID)
    case stopped(placeholder: HostedServer)
    case deleted(ServerUID)
}

/// The work that the engine's delegate has for a member. A member with such work stays off the fast path.
package enum PendingWork {
    case none
    /// The delegate must be called at the end of each turn in which an event has affected the member.
    case endOfTurn
    /// In addition, the member must be in `trackedServers`, because a request may time out.
    case timeouts
}
