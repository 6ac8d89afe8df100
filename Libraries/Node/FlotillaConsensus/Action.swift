import FlotillaWire

/// What the caller must do for a server.
public enum Action: Equatable, Sendable {
    /// Send a message. For an `appendEntries` with a count above zero, attach that many entries, the first one after
    /// its previous index.
    case send(ConsensusMessage, to: ServerUID)
    /// Write term and vote to the log on disk, in order with all other writes of this server. Step `hardStateDurable`
    /// once they are durable.
    case persistHardState(HardState)
    /// Remove the entries from this index on. Later appends belong to `epoch`.
    case truncate(from: LogIndex, epoch: LogEpoch)
    /// Append the entries of the current event, without the first `skip`, which the log has already. The write belongs
    /// to `logEpoch`.
    case accept(skip: Int)
    /// Append a noop of the server's term at this index.
    case appendNoop(index: LogIndex)
    /// Append this configuration, in the server's term, at this index.
    case appendConfiguration(index: LogIndex, ClusterConfiguration)
    /// Offer this member a snapshot and send it on request. Step `snapshotEnded` when that has ended.
    case sendSnapshot(to: ServerUID)
    /// Read the entries from this index on from disk, then step `entriesFetched`. Repeated until they are in memory.
    case fetchEntries(from: LogIndex)
    /// The leader offers a snapshot that goes beyond the local commit index. Request it, and step `snapshotInstalled`
    /// once all of it is durable.
    case wantSnapshot(index: LogIndex, term: Term, from: ServerUID)
    /// Drop the whole log: a snapshot replaces it. The next entry follows this index and belongs to `epoch`.
    case resetLog(after: LogIndex, epoch: LogEpoch)
    /// The query may be answered once this index is applied here.
    case readReady(token: UInt64, index: LogIndex)
    /// No leader has confirmed the query. It must be tried again, perhaps on another server.
    case readAborted(token: UInt64)
    /// The leader sent an entry that contradicts a committed one; the message was dropped. This never happens while
    /// every member keeps what it has acknowledged.
    case contradicted(index: LogIndex)
    /// The server's role has changed.
    case roleChanged(Role)
    /// The leader or the term has changed; `nil` when no leader is known.
    case leaderChanged(ServerUID?, term: Term)
    /// A leadership transfer to a server has ended, or was refused.
    case transferEnded(to: ServerUID, TransferOutcome)
}

/// A list of actions, collected over one or more steps.
public struct Actions: Sendable {
    /// The actions, in the order in which they must be carried out.
    public private(set) var list: [Action] = []

    public init() {}

    /// Whether the list has nothing but messages to send.
    public var areMessages: Bool { list.allSatisfy { if case .send = $0 { true } else { false } } }

    /// Appends an action.
    public mutating func append(_ action: Action) { list.append(action) }

    /// Empties the list once its actions are carried out.
    public mutating func removeAll(keepingCapacity: Bool = false) {
        guard keepingCapacity else { return list.removeAll() }
        // For the one or two actions of a step, this is several times faster than `removeAll`.
        while !list.isEmpty { list.removeLast() }
    }
}
