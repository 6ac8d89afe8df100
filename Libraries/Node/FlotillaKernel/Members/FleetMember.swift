import FlotillaFleet
import FlotillaLog
import FlotillaMemory
import FlotillaStorage
import FlotillaWire

/// The kernel's state of one member on this node. The engine stores this object with the member, and cannot read it.
///
/// A change that may give the member work for the end of a turn takes the member off the engine's fast path.
final class FleetMember {
    private unowned let server: HostedServer

    // MARK: Life cycle

    /// Set from the member's creation by a restore until it is an ordinary member.
    var staging: Staging?
    /// Whether the member was started at the request of another member's node, and no client has requested its start
    /// yet.
    var isStartedByOthers = false
    /// Whether this node coordinated the creation of the member's cluster, and the client's request to create the
    /// cluster timed out before the client learned of a leader.
    var isStartUnanswered = false
    /// Requests that wait until the cluster is deleted.
    var endWaiters = WaitList<Void>()
    /// The progress of the cluster's deletion. Set after this member has applied the entry that deletes the cluster,
    /// and the entry is durable.
    @Indirect var ending: ClusterEnding?
    /// The state of the check that the cluster's name is unique. Used only while the member's Raft log is empty.
    @Indirect var nameCheck: NameCheck?
    /// The value of `Registrar.epoch` when this member last registered its cluster in the catalogue. The epoch changes
    /// with each new catalogue.
    var registeredEpoch = 0
    /// Whether this member has rejected a report that its cluster was deleted. The flag ensures that the rejection is
    /// logged only once.
    var hasRefusedEnd = false
    /// Requests that wait until a leader is known.
    var locateWaiters = WaitList<Void>() { didSet { server.leaveFastPath() } }

    // MARK: Membership

    /// The healing state for the term in which this member is leader, or for which an operator has chosen the member as
    /// leader.
    @Indirect var healingState: LeaderHealingState?
    /// The requested membership changes that wait until the leader may make them, in order of arrival.
    var waitingChanges: [WaitingChange] = [] { didSet { server.leaveFastPath() } }
    /// Requests whose membership change is in the log and not committed yet.
    var changeWaiters = WaitList<AwaitedChange>() { didSet { server.leaveFastPath() } }
    /// The last reason that was logged for each node that has rejected a request to host a member of this cluster.
    var loggedRefusals: [NodeName: String] = [:]
    var unusable = UnusableMembers() { didSet { server.leaveFastPath() } }
    /// The progress of the unfinished member move, as observed by this member while it is leader.
    @Indirect var moveProgress: MoveProgress?
    /// The no-op entry that the remaining voters must make durable before a voter is removed. The entry proves that
    /// they can form a majority without that voter.
    var replacementProbe: ProbeEntry?
    /// The records of the members that were excluded when a shrink made this member the cluster's only member.
    var excluded: [Tombstone] = [] { didSet { server.leaveFastPath() } }
    /// Whether the configuration that a shrink created is not yet known to be committed. The members in `excluded`
    /// are notified of their exclusion only after the commit.
    var isShrinkPending = false { didSet { server.leaveFastPath() } }

    fileprivate init(of server: HostedServer) { self.server = server }

    var pendingWork: PendingWork {
        if !locateWaiters.isEmpty || !changeWaiters.isEmpty || !waitingChanges.isEmpty { return .timeouts }
        return isShrinkPending || !unusable.isEmpty || !excluded.isEmpty ? .endOfTurn : .none
    }

    /// Copies the state that survives when a member is stopped or started again.
    func succeed(_ earlier: FleetMember) {
        (excluded, isShrinkPending) = (earlier.excluded, earlier.isShrinkPending)
    }
}

extension HostedServer {
    var fleet: FleetMember { attachment.value { FleetMember(of: self) } }
}
