import FlotillaConsensus
import FlotillaFleet
import FlotillaLog
import FlotillaMachine
import FlotillaMemory
import FlotillaStorage
import FlotillaWire

/// One cluster member on this node, with its Raft state, in-memory log entries, state machine and waiting requests.
///
/// The type is a class, so that modifying one property copies nothing. Only the kernel modifies a member.
///
/// On a node with many members, few members are in the CPU cache. The properties that every command needs are therefore
/// declared first, so that they are adjacent in memory.
package final class HostedServer {
    // MARK: Properties used by every Raft step

    /// The member's index in the kernel's `ServerTable`. The slot can be reused after the member is deleted.
    let slot: Int
    package let uid: ServerUID
    let clusterID: ClusterID
    /// Whether the member is on the fast path, because it only accepts, replicates and applies commands (see
    /// `Kernel+FastPath.swift`). Any change that may give the member other work must clear this flag.
    var isPlain = false
    /// Whether the member belongs to the fleet's catalogue instead of a user's cluster.
    package let isCatalogue: Bool
    var lifeCycle = LifeCycle()
    /// Whether the member is in the kernel's `dirtyServers` list.
    var isDirty = false
    /// Whether the member is in the kernel's `trackedServers` list.
    var isTracked = false
    /// Whether the member is in the kernel's `unrecordedServers` list.
    var isUnrecorded = false
    /// The last value of `core.isRemoved` that the kernel has acted on.
    var isRemovalHandled = false
    /// Whether `members` is non-empty. The value is cached so that applying entries does not need to load the array.
    private(set) var hasOtherMembers = false
    package let table: MemoryTable
    /// The cluster's other members in configuration order, followed by the leader if the leader is not in the
    /// configuration. Empty after this member has been removed from its cluster.
    var members: [MemberLink] = [] { didSet { hasOtherMembers = !members.isEmpty } }
    package internal(set) var applied: LogIndex = .zero
    /// The applied index that was last recorded in the write-ahead log. After a restart, the value exceeds `applied`
    /// until the Raft log has been replayed.
    var recordedApplied: LogIndex
    /// The earliest deadline that this member has in the kernel's `DeadlineHeap`, if any.
    var armedDeadline: Instant?
    package internal(set) var core: RaftServer

    // MARK: Properties used by every command

    var appliedTerm: Term = .zero
    /// The gate for calls into the state machine, or `nil` if the state machine is built in.
    var gate: MachineGate?
    package internal(set) var machineVersion: MachineVersion = 0
    /// The state machine version that this member, as leader, last proposed in a log entry.
    var proposedVersion: MachineVersion = 0
    /// The state machine. Use `call` for every method that can run an application's code.
    package internal(set) var machine: HostedMachine { didSet { isPlain = false } }
    /// The member's applied index, last log index and term at the time when the member last started running on this
    /// node.
    var restart: RestartPoint
    /// The clock that supplies the timestamps of log entries.
    var logClock = LogClock()
    /// The clients' commands that are in the Raft log and wait to be applied.
    var pending = PendingReplies()
    /// The arrival times of commands that are not applied yet, for measuring commit latency.
    var commitLatencyTimer = CommitLatencyTimer()
    var pace = ApplyPace()
    /// The reason why the member has halted and applies no more entries, or `nil` if the member has not halted.
    package internal(set) var failure: MachineFailure? { didSet { isPlain = false } }
    /// The bytes of the entries that were applied since the last snapshot.
    var bytesSinceSnapshot = 0
    /// The value of `bytesSinceSnapshot` at which the next snapshot is due. Valid only while `isPlain` is set.
    var snapshotDistance = 0
    /// The checksums of replies and states that this member compares with other members to detect divergence.
    var comparison = Comparison()
    package var counters = ServerCounters()

    // MARK: Settings and files

    package let creation: ServerCreation
    package let log: ServerLog
    package internal(set) var segmentReads = SegmentReads() { didSet { isPlain = false } }
    package internal(set) var restore = MachineRestore() { didSet { isPlain = false } }
    /// The index through which the state machine has declared that it no longer needs the Raft log.
    var releaseCursor = LogIndex.zero { didSet { isPlain = false } }
    /// Whether the state machine has asked for a checkpoint.
    var wantsCheckpoint = false { didSet { isPlain = false } }
    var snapshotRetry = SnapshotRetry() { didSet { isPlain = false } }
    /// The request of a client that is uploading a snapshot, and waits until a chunk is written or the snapshot is
    /// installed.
    var uploader: RequestTicket?
    /// Set from the member's creation by a restore until it is an ordinary member.
    var staging: Staging?

    // MARK: Life cycle

    /// The member's applied index when the once-per-second sweep last visited the member.
    var appliedAtLastVisit = LogIndex.zero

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
    /// The time at which this corrupted member next asks its leader for a replacement, or `nil` if the member is not
    /// corrupted.
    var nextReplacementRequest: Instant? { didSet { isPlain = false } }

    // MARK: Consensus and log

    /// The commands from the leader that this follower last declined because its node was out of memory or disk space.
    @Indirect var heldBack: HeldBack? { didSet { isPlain = false } }
    var handover = Handover()
    /// The healing state for the term in which this member is leader, or for which an operator has chosen the member as
    /// leader.
    @Indirect var healingState: LeaderHealingState?
    /// The value of `Registrar.epoch` when this member last registered its cluster in the catalogue. The epoch changes
    /// with each new catalogue.
    var registeredEpoch = 0

    // MARK: State machine

    /// The placeholder that replaces `machine` during each job on a worker thread, or `nil` before the first job.
    var lentMachine: LentMachine?
    /// Whether the cause of `failure` is specific to this node, so that other members may still apply the same entry.
    var isFailureLocal = false
    /// The index of the last entry with which this leader has proposed a higher state machine version.
    var versionProposedAt: LogIndex = .zero
    /// Whether this leader was elected before it had applied its Raft log, and has not yet checked for a higher state
    /// machine version.
    var isVersionUndecided = false { didSet { isPlain = false } }
    /// The value of `Kernel.versionNews` when this leader last found that the cluster cannot upgrade its state machine
    /// version.
    var versionNewsSeen = 0
    /// The state machine's timers, monitors and undelivered notifications.
    var monitors = MachineMonitors() { didSet { isPlain = false } }

    // MARK: Requests that wait

    /// The commands whose entries were truncated from the Raft log. Each command waits until an entry is committed at
    /// its index, which decides the command's outcome.
    var displaced = DisplacedReplies() { didSet { isPlain = false } }
    /// The applied commands for which the state machine has deferred its reply.
    var lateReplies = LateReplies() { didSet { isPlain = false } }
    /// The low-priority commands that have not been appended to the Raft log yet.
    var lowPriority = WaitingCommands() { didSet { isPlain = false } }
    /// The normal-priority commands that wait for event loop time or for the disk before they are appended.
    var delayed = WaitingCommands() { didSet { isPlain = false } }
    var reads: WaitingReads { didSet { isPlain = false } }
    /// This member's local, unreplicated state for the clients of the cluster's sessions.
    var sessions = SessionClients() { didSet { isPlain = false } }
    /// Requests that wait until an entry is applied.
    var applyWaiters = WaitList<AppliedEntry>() { didSet { isPlain = false } }
    /// Requests to read a log entry that wait until the entry is committed.
    var logWaiters = WaitList<LogIndex>() { didSet { isPlain = false } }
    /// The log reads that the state machine requested, and that have failed and will be retried.
    var postponedReads: [WaitingEntryRead] = []
    /// Requests that wait for a snapshot, each with the minimum index that the snapshot must cover.
    var snapshotWaiters = WaitList<LogIndex>() { didSet { isPlain = false } }
    /// Requests that wait until a leader is known.
    var locateWaiters = WaitList<Void>() { didSet { isPlain = false } }
    /// The request that waits for a leadership transfer, with the transfer's target. At most one transfer runs at a
    /// time.
    var transferWaiters = WaitList<ServerUID>() { didSet { isPlain = false } }

    // MARK: Members

    /// The nodes of members that have sent messages but are not in `members`, such as a leader whose configuration
    /// entry has not reached this member yet. Holds at most `Limits.members` entries.
    var unknownSenders: [ServerUID: Peer] = [:]
    /// The peers whose `sharedServers` set contains this member, without duplicates.
    var sharingPeers: [Peer] = []
    /// The hash of the cluster ID, term and leader that this member contributes to the `digest` of each peer in
    /// `sharingPeers`.
    var digestHash: UInt64 = 0
    /// The requested membership changes that wait until the leader may make them, in order of arrival.
    var waitingChanges: [WaitingChange] = [] { didSet { isPlain = false } }
    /// Requests whose membership change is in the log and not committed yet.
    var changeWaiters = WaitList<AwaitedChange>() { didSet { isPlain = false } }
    /// The last reason that was logged for each node that has rejected a request to host a member of this cluster.
    var loggedRefusals: [NodeName: String] = [:]
    var unusable = UnusableMembers() { didSet { isPlain = false } }
    /// Whether the configuration contains an unfinished move of a member to another node.
    var hasOpenMove = false { didSet { isPlain = false } }
    /// The progress of the unfinished member move, as observed by this member while it is leader.
    @Indirect var moveProgress: MoveProgress?
    /// The records of the members that were excluded when a shrink made this member the cluster's only member.
    var leftBehind: [Tombstone] = [] { didSet { isPlain = false } }
    /// The no-op entry that the remaining voters must make durable before a voter is removed. The entry proves that
    /// they can form a majority without that voter.
    var replacementProbe: ProbeEntry?
    /// Whether the configuration that a shrink created is not yet known to be committed. The members in `leftBehind`
    /// are notified of their exclusion only after the commit.
    var isShrinkPending = false { didSet { isPlain = false } }
    /// Whether this member has rejected a report that its cluster was deleted. The flag ensures that the rejection is
    /// logged only once.
    var hasRefusedEnd = false

    // MARK: Comparison with other members

    /// The most recent divergence that was detected between the cluster's members.
    @Indirect var difference: FoundDifference?
    /// Set while this member must not serve, because it differs from other members.
    @Indirect var distrust: MemberDistrust? { didSet { isPlain = false } }

    init(
        slot: Int, creation: ServerCreation, core: RaftServer, machine: HostedMachine, log: ServerLog,
        restart: RestartPoint, answerBudget: AnswerBudget
    ) {
        reads = WaitingReads(flow: Self.flow(ofSlot: slot), budget: answerBudget)
        self.slot = slot
        self.creation = creation
        uid = creation.uid
        clusterID = creation.clusterID
        isCatalogue = creation.clusterName.isCatalogue
        self.core = core
        table = log.table
        self.machine = machine
        self.log = log
        self.restart = restart
        recordedApplied = restart.applied
        log.attach(to: self)
    }

    /// Whether this instance is obsolete, because the member was deleted, or because the kernel created a new instance
    /// when the member stopped or restarted. The kernel's lists may still contain an obsolete instance, and code that
    /// reads those lists must skip it.
    var isObsolete: Bool { lifeCycle.isObsolete }

    /// Whether this instance is the placeholder for a stopped member. The placeholder does not participate in its
    /// cluster. The kernel only maintains its Raft log and files.
    package var isStopped: Bool { lifeCycle.isStopped }

    /// Whether the member has a usable state machine. The value is `false` while the state machine is being restored
    /// from a snapshot, or while the snapshot is unreadable.
    package var hasMachine: Bool { isPlain || !restore.isRunning && !restore.isMachineMissing }

    /// The time of the next timeout of the member's Raft core or the next timer of its state machine, whichever is
    /// earlier.
    var deadline: Instant? {
        if isPlain { return core.deadline }
        if isStopped { return nil }
        guard let timer = monitors.timers.next else { return core.deadline }
        return core.deadline.map { min($0, timer) } ?? timer
    }

    /// Whether the member cannot apply entries at present, because it has halted or cannot read its snapshot or the
    /// next entries. When the member resumes, it reads entries from segments, so the entries need not stay in memory.
    var isApplyStalled: Bool {
        failure != nil || restore.unreadSince != nil
            || (segmentReads.retryAt != nil || log.isRepairing) && applied.next < table.firstIndex
    }

    /// The index through which entries may be released from memory once they are stored in segments.
    ///
    /// Uncommitted entries normally stay in memory, because another leader may overwrite them. Removed and stopped
    /// members may release all entries: a removed member may never learn that its last entries are committed, and a
    /// stopped member resumes as if its node had restarted.
    var releasableIndex: LogIndex {
        isRemovalHandled || isStopped ? core.lastIndex : isApplyStalled ? core.commitIndex : applied
    }

    /// Whether this member cannot apply committed entries or is distrusted, so that another member should be leader.
    var cannotServe: Bool { failure != nil || !hasMachine || segmentReads.retryAt != nil || distrust != nil }

    /// The address range of the properties that every Raft step uses, for prefetching.
    var memoryOfSteps: MemoryRange {
        let start = UnsafeRawPointer(Unmanaged.passUnretained(self).toOpaque())
        let core = withUnsafePointer(to: &core) { UnsafeRawPointer($0) }
        return MemoryRange(start, bytes: core + RaftServer.replicationBytes - start)
    }

    /// The address range of the additional properties that every command uses, for prefetching. The range ends after
    /// the first seven fields of `counters`.
    var memoryOfCommands: MemoryRange {
        let start = withUnsafePointer(to: &appliedTerm) { UnsafeRawPointer($0) }
        return withUnsafePointer(to: &counters) { MemoryRange(start, bytes: UnsafeRawPointer($0) + 56 - start) }
    }

    /// Releases the spare capacity of buffers that only a busy member needs. This matters because most of a node's many
    /// members are idle.
    func releaseSpareMemory() {
        pending.releaseSpareMemory()
        commitLatencyTimer.releaseSpareMemory()
    }

    /// Returns the name of the member with the given UID, or `nil` if the member is not in the current configuration.
    func name(of uid: ServerUID?) -> ServerID? { uid.flatMap { core.configuration.member($0)?.id } }
}
