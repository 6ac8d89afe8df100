import FlotillaWire

/// An input that the caller passes to `RaftServer.step`.
package enum Event: Sendable {
    /// `RaftServer.deadline` has passed.
    case tick
    /// A message has arrived. An `AppendEntries` message must be reported with the `appendEntries` case instead.
    case message(ConsensusMessage, from: ServerUID)
    /// An `AppendEntries` message has arrived. The caller has verified that the entries have valid checksums and
    /// consecutive indexes.
    ///
    /// `terms` covers exactly the entries of the message, and `configurations` lists the configuration entries among
    /// them. `end` is the index of the first entry that deletes the cluster, if there is such an entry.
    case appendEntries(
        AppendEntries, from: ServerUID, terms: [TermRun],
        configurations: [(index: LogIndex, configuration: ClusterConfiguration)], end: LogIndex? = nil)
    /// The log entries that were appended with this value of `RaftServer.logEpoch` are durable through this index.
    case entriesDurable(epoch: LogEpoch, through: LogIndex)
    /// This term and vote are durable.
    case hardStateDurable(HardState)
    /// The connection to another member's node works in both directions. Until this event is reported, the other member
    /// is considered down, and a leader sends it no entries.
    case peerUp(ServerUID)
    /// Another member is unreachable: its node is down or suspected to be down, the connection was reset, or its node
    /// announced that the member has stopped.
    case peerDown(ServerUID)
    /// Another member's current term and the leader that it follows, as reported by that member's node.
    case peerState(ServerUID, term: Term, leader: ServerUID?)
    /// Entries that `Action.fetchEntries` asked for are in memory.
    case entriesFetched
    /// The transfer of a snapshot to a member has finished, successfully or not.
    case snapshotEnded(ServerUID)
    /// A snapshot received from another member is now durable on this member. `index` and `term` identify the last
    /// entry that the snapshot covers. `configuration` is the configuration in effect at that entry, with its own log
    /// index.
    case snapshotInstalled(
        index: LogIndex, term: Term, configuration: (index: LogIndex, configuration: ClusterConfiguration))
    /// A durable snapshot of this member covers the entries through this index, so the log no longer needs them.
    case compacted(through: LogIndex)
    /// A linearizable read needs a read index. The answer is `Action.readReady` or `Action.readAborted`, with the same
    /// token.
    case read(token: UInt64)
    /// Requests a leadership transfer to the member `to`. The transfer fails if that member has not caught up by
    /// `giveUpAt`.
    case transferLeadership(to: ServerUID, giveUpAt: Instant)
    /// An operator has asked this member to start an election.
    case triggerElection
    /// Sets whether this member is forbidden to campaign, because its disk is stalled or its files cannot be read.
    case unfitToLead(Bool)
    /// Sets whether this member should leave leadership to other members if possible. Report `true` while the member
    /// cannot serve clients because its state machine has halted or is still being restored.
    case reluctantToLead(Bool)
}
