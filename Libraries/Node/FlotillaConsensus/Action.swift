import FlotillaWire

/// An operation that a `RaftServer` asks its caller to perform, or a state change that it reports.
package enum Action: Equatable, Sendable {
    /// Send a message. For an `appendEntries` message with a count above zero, attach that many log entries, starting
    /// after the message's previous index.
    case send(ConsensusMessage, to: ServerUID)
    /// Write the term and vote to disk, in order with all other writes of this member. Report `Event.hardStateDurable`
    /// once they are durable.
    case persistHardState(HardState)
    /// Remove the log entries from this index on. Label later appends with `epoch`, so that their durability notices
    /// can be told apart from those of the removed entries.
    case truncate(from: LogIndex, epoch: LogEpoch)
    /// Append the entries of the current `appendEntries` event, except for the first `skip` entries, which the log
    /// already contains. Label the write with `RaftServer.logEpoch`.
    case accept(skip: Int)
    /// Append a no-op entry with the member's current term at this index.
    case appendNoop(index: LogIndex)
    /// Append a configuration entry with the member's current term at this index.
    case appendConfiguration(index: LogIndex, ClusterConfiguration)
    /// Offer a snapshot to the given member, and send the snapshot if the member requests it. Report
    /// `Event.snapshotEnded` when the transfer has finished or failed.
    case sendSnapshot(to: ServerUID)
    /// Read the log entries from this index on from disk, then report `Event.entriesFetched`. The action is repeated
    /// until the entries are in memory.
    case fetchEntries(from: LogIndex)
    /// Request the snapshot that the leader has offered, which extends beyond the local commit index. Report
    /// `Event.snapshotInstalled` once the whole snapshot is durable.
    case wantSnapshot(index: LogIndex, term: Term, from: ServerUID)
    /// Discard the whole log, because a snapshot replaces it. The next entry follows this index, and later appends are
    /// labelled with `epoch`.
    case resetLog(after: LogIndex, epoch: LogEpoch)
    /// The linearizable query with this token may be answered once this member has applied `index`.
    case readReady(token: UInt64, index: LogIndex)
    /// No leader has confirmed a read index for the query with this token. The query must be retried, possibly on
    /// another member.
    case readAborted(token: UInt64)
    /// The leader sent an entry that conflicts with a committed entry, so the message was dropped. This cannot happen
    /// as long as no member loses entries that it has acknowledged.
    case contradicted(index: LogIndex)
    /// Reports that this member's Raft role has changed to the given role.
    case roleChanged(Role)
    /// The leader or the term has changed. The leader is `nil` if no leader is known.
    case leaderChanged(ServerUID?, term: Term)
    /// A leadership transfer to the given member has completed, has failed or was rejected.
    case transferEnded(to: ServerUID, TransferOutcome)
}

/// The actions that a `RaftServer` has produced in one or more steps.
package struct Actions: Sendable {
    /// The actions, in the order in which they must be carried out.
    package private(set) var list: [Action] = []

    package init() {}

    /// Whether every action in the list is a `send`.
    package var areMessages: Bool { list.allSatisfy { if case .send = $0 { true } else { false } } }

    /// Appends an action.
    package mutating func append(_ action: Action) { list.append(action) }

    /// Empties the list. Call this method after performing the actions.
    package mutating func removeAll(keepingCapacity: Bool = false) {
        guard keepingCapacity else { return list.removeAll() }
        // Remove the elements one by one. For a typical list of one or two actions, this is several times faster than
        // `Array.removeAll`.
        while !list.isEmpty { list.removeLast() }
    }
}
