import FlotillaStorage
import FlotillaWire

/// An event in the engine that the node writes to its log output.
package enum EngineEvent: Sendable, Equatable {
    // MARK: Other nodes

    case peerUp(NodeName, NodeAddress)
    case peerDown(NodeName, reason: String)
    /// This node or the other node refused a connection.
    case peerRefused(reason: String)
    /// Another node was refused because it runs on an outdated copy of its data directory. `sign` describes the
    /// evidence.
    case peerHasForgotten(NodeName, sign: String)
    /// The members of a node that restarted with an empty data directory are not being rebuilt. The node has connected
    /// to this node, but cannot be reached at its advertised address.
    case emptyNodeIsOutOfReach(NodeName, NodeAddress)

    // MARK: Clients

    /// A client has requested a change to the named cluster, or to the node if the cluster is `nil`.
    case changeRequested(Caller, FrameType, of: ClusterName?)
    /// The access file forbids a client's request. `isDone` is `true` if the request was executed anyway, because the
    /// access file is in trial mode.
    case requestForbidden(Caller, reason: String, isDone: Bool)
    /// The number of further forbidden requests in the last second that were not reported individually.
    case moreRequestsForbidden(Int)

    // MARK: Members

    case leaderChanged(ServerID, leader: ServerID?, term: Term)
    case serverStarted(ServerID, ClusterID)
    /// A member's snapshot or state is permanently corrupted. The member asks its leader for a replacement, and
    /// continues to vote until it is replaced.
    case serverCorrupted(ServerID, reason: String)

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
