import FlotillaConsensus
import FlotillaLog
import FlotillaMachine
import FlotillaMemory
import FlotillaStorage
import FlotillaWire

/// One cluster member on this node, with its Raft state, in-memory log entries, state machine and waiting requests.
///
/// The type is a class, so that modifying one property copies nothing. Only the engine modifies a member.
///
/// On a node with many members, few members are in the CPU cache. The properties that every command needs are therefore
/// declared first, so that they are adjacent in memory.
package final class HostedServer {
    /// What clients can do with a member. A member that is not `ordinary` has no effects and is not backed up.
    package enum Exposure {
        case ordinary
        /// A restore is loading the member, which only its UID identifies.
        case hidden
        /// The member answers all queries from its own state, and takes no commands.
        case frozen
        /// The restored member can be found by its name, and is about to become leader.
        case activated
    }

    // MARK: Properties used by every Raft step

    /// The member's index in the engine's `ServerTable`. The slot can be reused after the member is deleted.
    let slot: Int
    package let uid: ServerUID
    package let clusterID: ClusterID
    /// Whether the member is on the fast path, because it only accepts, replicates and applies commands (see
    /// `Engine+FastPath.swift`). Any change that may give the member other work must clear this flag.
    var isPlain = false
    /// Whether the member belongs to the fleet's catalogue instead of a user's cluster.
    package let isCatalogue: Bool
    var lifeCycle = LifeCycle()
    /// Whether the member is in the engine's `dirtyServers` list.
    var isDirty = false
    /// Whether the member is in the engine's `trackedServers` list.
    var isTracked = false
    /// Whether the member is in the engine's `unrecordedServers` list.
    var isUnrecorded = false
    /// The last value of `core.isRemoved` that the engine has acted on.
    package internal(set) var isRemovalHandled = false
    /// Whether `members` is non-empty. The value is cached so that applying entries does not need to load the array.
    private(set) var hasOtherMembers = false
    package let table: MemoryTable
    /// The cluster's other members in configuration order, followed by the leader if the leader is not in the
    /// configuration. Empty after this member has been removed from its cluster.
    package internal(set) var members: [MemberLink] = [] { didSet { hasOtherMembers = !members.isEmpty } }
    package internal(set) var applied: LogIndex = .zero
    /// The applied index that was last recorded in the write-ahead log. After a restart, the value exceeds `applied`
    /// until the Raft log has been replayed.
    var recordedApplied: LogIndex
    /// The earliest deadline that this member has in the engine's `DeadlineHeap`, if any.
    var armedDeadline: Instant?
    package internal(set) var core: RaftServer

    // MARK: Properties used by every command

    package internal(set) var appliedTerm: Term = .zero
    /// The gate for calls into the state machine, or `nil` if the state machine is built in.
    var gate: MachineGate?
    package internal(set) var machineVersion: MachineVersion = 0
    /// The state machine version that this member, as leader, last proposed in a log entry.
    var proposedVersion: MachineVersion = 0
    /// The state machine. Use `call` for every method that can run an application's code.
    package internal(set) var machine: HostedMachine { didSet { isPlain = false } }
    /// The member's applied index, last log index and term at the time when the member last started running on this
    /// node.
    package internal(set) var restart: RestartPoint
    /// The clock that supplies the timestamps of log entries.
    package internal(set) var logClock = LogClock()
    /// The clients' commands that are in the Raft log and wait to be applied.
    var pending = PendingReplies()
    /// The arrival times of commands that are not applied yet, for measuring commit latency.
    package internal(set) var commitLatencyTimer = CommitLatencyTimer()
    var pace = ApplyPace()
    /// The reason why the member has halted and applies no more entries, or `nil` if the member has not halted.
    package internal(set) var failure: MachineFailure? { didSet { isPlain = false } }
    /// The bytes of the entries that were applied since the last snapshot.
    var bytesSinceSnapshot = 0
    /// The value of `bytesSinceSnapshot` at which the next snapshot is due. Valid only while `isPlain` is set.
    var snapshotDistance = 0
    /// The checksums of replies and states that this member compares with other members to detect divergence.
    var comparison = Comparison()
    package internal(set) var counters = ServerCounters()

    // MARK: Settings and files

    package let creation: ServerCreation
    package let log: ServerLog
    package internal(set) var segmentReads = SegmentReads() { didSet { isPlain = false } }
    package internal(set) var restore = MachineRestore() { didSet { isPlain = false } }
    /// The index through which the state machine has declared that it no longer needs the Raft log.
    var releaseCursor = LogIndex.zero { didSet { isPlain = false } }
    /// Whether the state machine has asked for a checkpoint.
    var wantsCheckpoint = false { didSet { isPlain = false } }
    package internal(set) var snapshotRetry = SnapshotRetry() { didSet { isPlain = false } }
    /// The request of a client that is uploading a snapshot, and waits until a chunk is written or the snapshot is
    /// installed.
    var uploader: RequestTicket?
    package internal(set) var exposure = Exposure.ordinary

    // MARK: Life cycle

    /// The member's applied index when the once-per-second sweep last visited the member.
    var appliedAtLastVisit = LogIndex.zero
    /// Whether the record of the member's creation is not durable yet. Until then, the member must not vote.
    var awaitsCreationRecord = false
    /// For the placeholder of a stopped member, the writes that must become durable before the stop is complete.
    var pendingWrites: PendingWrites?
    /// Whether the state machine was told that its cluster is deleted. The member then takes no more snapshots.
    var hasEnded = false
    package var attachment = Attachment()

    /// The time at which this corrupted member next asks its leader for a replacement, or `nil` if the member is not
    /// corrupted.
    package internal(set) var nextReplacementRequest: Instant? { didSet { isPlain = false } }

    // MARK: Consensus and log

    /// The commands from the leader that this follower last declined because its node was out of memory or disk space.
    @Indirect var heldBack: HeldBack? { didSet { isPlain = false } }
    package internal(set) var handover = Handover()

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
    /// The value of `Engine.versionNews` when this leader last found that the cluster cannot upgrade its state machine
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
    package internal(set) var reads: WaitingReads { didSet { isPlain = false } }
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
    /// The request that waits for a leadership transfer, with the transfer's target. At most one transfer runs at a
    /// time.
    package internal(set) var transferWaiters = WaitList<ServerUID>() { didSet { isPlain = false } }

    // MARK: Members

    /// The nodes of members that have sent messages but are not in `members`, such as a leader whose configuration
    /// entry has not reached this member yet. Holds at most `Limits.members` entries.
    var unknownSenders: [ServerUID: Peer] = [:]
    /// The peers whose `sharedServers` set contains this member, without duplicates.
    package internal(set) var sharingPeers: [Peer] = []
    /// The hash of the cluster ID, term and leader that this member contributes to the `digest` of each peer in
    /// `sharingPeers`.
    var digestHash: UInt64 = 0
    /// Whether the configuration contains an unfinished move of a member to another node.
    package internal(set) var hasOpenMove = false { didSet { isPlain = false } }

    // MARK: Comparison with other members

    /// The most recent divergence that was detected between the cluster's members.
    @Indirect var difference: FoundDifference?
    /// Set while this member must not serve, because it differs from other members.
    @Indirect package internal(set) var distrust: MemberDistrust? { didSet { isPlain = false } }

    init(
        slot: Int, creation: ServerCreation, core: RaftServer, machine: HostedMachine, log: ServerLog,
        restart: RestartPoint, answerBudget: AnswerBudget
    ) {
        reads = WaitingReads(flow: Flow(ofSlot: slot), budget: answerBudget)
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

    /// Whether this instance is obsolete, because the member was deleted, or because the engine created a new instance
    /// when the member stopped or restarted. The engine's lists may still contain an obsolete instance, and code that
    /// reads those lists must skip it.
    package var isObsolete: Bool { lifeCycle.isObsolete }

    /// Whether this instance is the placeholder for a stopped member. The placeholder does not participate in its
    /// cluster. The engine only maintains its Raft log and files.
    package var isStopped: Bool { lifeCycle.isStopped }

    /// Whether the member has stopped, and some of its writes are not durable yet.
    package var isStopPending: Bool { pendingWrites != nil }

    /// Whether the member is being restored, and cannot be found by its name.
    package var isHidden: Bool { exposure == .hidden }
    package var isFrozen: Bool { exposure == .frozen }

    /// Makes the engine call its delegate for this member again, until the delegate has no `PendingWork`.
    package func leaveFastPath() { isPlain = false }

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
    package var isApplyStalled: Bool {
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
    package var cannotServe: Bool { !appliesEntries || segmentReads.retryAt != nil }

    /// Whether this member has a working state machine whose state is trusted.
    package var appliesEntries: Bool { failure == nil && hasMachine && distrust == nil }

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
    package func name(of uid: ServerUID?) -> ServerID? { uid.flatMap { core.configuration.member($0)?.id } }
}
