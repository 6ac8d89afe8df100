import FlotillaConsensus
import FlotillaFleet
import FlotillaLog
import FlotillaMachine
import FlotillaMemory
import FlotillaStorage
import FlotillaWire

/// One server of this node: its Raft state, its log in memory, its state machine, and the requests that wait for it.
///
/// It is a final class that only the kernel changes, so that a change of one part copies nothing.
///
/// With many servers, few are in the processor's cache. So the properties that each command needs come first, and lie
/// side by side in memory.
package final class HostedServer {
    // MARK: What each step of the consensus needs

    /// Its position in the kernel's table of servers. After it is deleted another server may get the same one.
    let slot: Int
    package let uid: ServerUID
    let clusterID: ClusterID
    /// Whether it only takes, replicates and applies commands (see `Kernel+FastPath.swift`). Whatever may give it
    /// other work clears this.
    var isPlain = false
    /// Whether it belongs to the fleet's catalogue of names, and not to a user's cluster.
    package let isCatalogue: Bool
    /// Whether it was deleted, or another object took its place. The kernel's lists may still hold it; they skip it.
    var isDeleted = false
    /// Whether it is in the kernel's `dirtyServers`.
    var isDirty = false
    /// Whether it is in the kernel's `trackedServers`.
    var isTracked = false
    /// Whether it is in the kernel's `unrecordedServers`.
    var isUnrecorded = false
    /// The last value of `core.isRemoved` that the kernel has acted on.
    var isRemovalHandled = false
    /// Whether `members` has any. Applying asks that, and need not fetch the array from memory.
    private(set) var hasOtherMembers = false
    package let table: MemoryTable
    /// The other members in the order of the configuration, then the leader if it is not among them. Empty once this
    /// server was removed from its cluster.
    var members: [MemberLink] = [] { didSet { hasOtherMembers = !members.isEmpty } }
    package internal(set) var applied: LogIndex = .zero
    /// The applied index in the write-ahead log. After a restart it is ahead of `applied` until the log is replayed.
    var recordedApplied: LogIndex
    /// The earliest deadline of this server in the kernel's heap.
    var armedDeadline: Instant?
    package internal(set) var core: RaftServer

    // MARK: What each command needs

    var appliedTerm: Term = .zero
    /// Whether the machine is the application's own, which may trap.
    var mayTrap = false
    package internal(set) var machineVersion: MachineVersion = 0
    /// The version that this leader has last named in an entry.
    var proposedVersion: MachineVersion = 0
    package internal(set) var machine: HostedMachine { didSet { isPlain = false } }
    /// How far it was when it was last started.
    var restart: RestartPoint
    /// The clock that gives entries their times.
    var logClock = LogClock()
    /// Commands whose entries are not applied yet.
    var pending = PendingReplies()
    /// When commands came that are not applied yet, to measure their latency.
    var commitLatencyTimer = CommitLatencyTimer()
    var pace = ApplyPace()
    /// Why the machine has halted; it applies nothing more then.
    package internal(set) var failure: MachineFailure? { didSet { isPlain = false } }
    /// The bytes of the entries that were applied since the last snapshot.
    var bytesSinceSnapshot = 0
    /// While it is plain: the value of `bytesSinceSnapshot` at which its next snapshot is due.
    var snapshotDistance = 0
    /// Checksums of replies and states, of this member and of others.
    var comparison = Comparison()
    package var counters = ServerCounters()

    // MARK: Settings and files

    package let creation: ServerCreation
    package let log: ServerLog
    package internal(set) var segmentReads = SegmentReads() { didSet { isPlain = false } }
    package internal(set) var restore = MachineRestore() { didSet { isPlain = false } }
    /// The state machine does not need the log through this index.
    var releaseCursor = LogIndex.zero { didSet { isPlain = false } }
    /// Whether the state machine has asked for a checkpoint.
    var wantsCheckpoint = false { didSet { isPlain = false } }
    var snapshotRetry = SnapshotRetry() { didSet { isPlain = false } }
    /// The client that waits until its snapshot chunk is written, or until its snapshot is installed.
    var uploader: RequestTicket?

    // MARK: Life cycle

    /// What it had applied when periodic checks last visited it.
    var appliedAtLastVisit = LogIndex.zero

    /// Whether it stands in for a server that an operator has stopped. It takes part in nothing; the kernel only looks
    /// after its log and its files.
    package internal(set) var isStopped = false { didSet { isPlain = false } }
    /// Whether another member's node has started it, and no client has asked for that yet.
    var isStartedByOthers = false
    /// Whether this node started its cluster, and the client that asked for it got a timeout instead of the leader.
    var isStartUnanswered = false
    /// Requests that wait until the cluster is deleted.
    var endWaiters = WaitList<Void>()
    /// Set once this server has applied the entry that ends the cluster, and has it on disk.
    @Indirect var ending: ClusterEnding?
    /// The check of its cluster's name, while its log is empty.
    @Indirect var nameCheck: NameCheck?
    /// When it next asks its leader to replace it, because it is damaged; `nil` while it is whole.
    var nextReplacementRequest: Instant? { didSet { isPlain = false } }

    // MARK: Consensus and log

    /// The commands of its leader that it has last held back.
    @Indirect var heldBack: HeldBack? { didSet { isPlain = false } }
    var handover = Handover()
    /// What it remembers of the term that it leads, or is chosen to lead.
    @Indirect var healingState: LeaderHealingState?
    /// The registrar's epoch in which it has last registered its cluster.
    var registeredEpoch = 0

    // MARK: State machine

    /// Whether the machine has halted for a reason of this node alone, so that other members may apply the same entry.
    var isFailureLocal = false
    /// The index of the last entry by which this leader has raised the version.
    var versionProposedAt: LogIndex = .zero
    /// Whether this leader was elected before it had applied its log, and has not looked for a higher version yet.
    var isVersionUndecided = false { didSet { isPlain = false } }
    /// The kernel's `versionNews` when this leader last found no higher version that all members can run.
    var versionNewsSeen = 0
    /// The machine's timers and monitors, and what it has still to be told.
    var monitors = MachineMonitors() { didSet { isPlain = false } }

    // MARK: Requests that wait

    /// Commands whose entries were truncated, until something else is committed at their indexes.
    var displaced = DisplacedReplies() { didSet { isPlain = false } }
    /// Commands that are applied, and to which the machine replies later.
    var lateReplies = LateReplies() { didSet { isPlain = false } }
    /// Commands of low priority that are not in the log yet.
    var lowPriority = WaitingCommands() { didSet { isPlain = false } }
    /// Commands of normal priority that wait for time on the event loop, or for the disk.
    var delayed = WaitingCommands() { didSet { isPlain = false } }
    var reads: WaitingReads { didSet { isPlain = false } }
    /// What this server knows of the clients of its sessions.
    var sessions = SessionClients() { didSet { isPlain = false } }
    /// Requests that wait until an entry is applied.
    var applyWaiters = WaitList<AppliedEntry>() { didSet { isPlain = false } }
    /// Requests that wait until an entry is committed, to read it.
    var logWaiters = WaitList<LogIndex>() { didSet { isPlain = false } }
    /// Reads of its machine that have failed and are repeated.
    var postponedReads: [WaitingEntryRead] = []
    /// Requests that wait for a snapshot of this index or a later one.
    var snapshotWaiters = WaitList<LogIndex>() { didSet { isPlain = false } }
    /// Requests that wait until a leader is known.
    var locateWaiters = WaitList<Void>() { didSet { isPlain = false } }
    /// The request that waits for a transfer of leadership to a member; there is one at a time.
    var transferWaiters = WaitList<ServerUID>() { didSet { isPlain = false } }

    // MARK: Members

    /// The nodes of servers that have sent messages and are not in `members`. A leader whose configuration is not here
    /// yet is one of them. At most `Limits.members`.
    var unknownSenders: [ServerUID: Peer] = [:]
    /// The nodes whose `sharedServers` has this server, each once.
    var sharingPeers: [Peer] = []
    /// The hash that this server adds to the `digest` of each of `sharingPeers`.
    var digestHash: UInt64 = 0
    /// Membership changes that wait until the leader may make them, in the order in which they were asked for.
    var waitingChanges: [WaitingChange] = [] { didSet { isPlain = false } }
    /// Requests whose membership change is in the log and not committed yet.
    var changeWaiters = WaitList<AwaitedChange>() { didSet { isPlain = false } }
    /// The last reason that was logged for each node that refuses to host its member.
    var loggedRefusals: [NodeName: String] = [:]
    /// Members that have lost their data, as their nodes say.
    var lostMembers: [ServerUID] = [] { didSet { isPlain = false } }
    /// Members that have asked this leader to replace them, and how long that counts.
    var damagedMembers: [(uid: ServerUID, until: Instant)] = []
    /// Whether the configuration has an open move.
    var hasOpenMove = false { didSet { isPlain = false } }
    /// How far that is, as this server has found out as a leader.
    @Indirect var moveProgress: MoveProgress?
    /// The records of members that were left out when this server was made the only one (`shrink`).
    var leftBehind: [Tombstone] = [] { didSet { isPlain = false } }
    /// The entry by which the other voters show that they can do without a lost one.
    var replacementProbe: ProbeEntry?
    /// Whether the configuration without `leftBehind` is not known to be committed yet. They are told once it is.
    var isShrinkPending = false { didSet { isPlain = false } }
    /// Whether it was told of an end of its cluster that it can't accept. That is logged once.
    var hasRefusedEnd = false

    // MARK: Comparison with other members

    /// The last difference that was found.
    @Indirect var difference: FoundDifference?
    /// Set once this member differs from a majority and has to halt.
    @Indirect var divergence: Divergence? { didSet { isPlain = false } }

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

    /// Whether its machine exists. It does not while it is restored from a snapshot, or while that can't be read.
    package var hasMachine: Bool { isPlain || !restore.isRunning && !restore.isMachineMissing }

    /// When its consensus or its machine next needs to be told the time.
    var deadline: Instant? {
        if isPlain { return core.deadline }
        if isStopped { return nil }
        guard let timer = monitors.timers.next else { return core.deadline }
        return core.deadline.map { min($0, timer) } ?? timer
    }

    /// Whether it applies nothing for now: the machine has halted, or waits for entries that can't be read. When it
    /// goes on, it reads entries from segments, so it needs none in memory.
    var isApplyStalled: Bool {
        failure != nil || restore.unreadSince != nil
            || (segmentReads.retryAt != nil || log.isRepairing) && applied.next < table.firstIndex
    }

    /// Entries through this index may leave memory once they are in segments. Uncommitted ones stay, since another
    /// leader may replace them. A removed server may never hear that its last entries are committed, and a stopped one
    /// starts again as after a restart of its node, so all of theirs may go.
    var releasableIndex: LogIndex {
        isRemovalHandled || isStopped ? core.lastIndex : isApplyStalled ? core.commitIndex : applied
    }

    /// Whether another member should lead in its place, since it can't apply what is committed.
    var cannotServe: Bool { failure != nil || !hasMachine || segmentReads.retryAt != nil }

    /// The memory of the properties that each step of the consensus needs.
    var memoryOfSteps: MemoryRange {
        let start = UnsafeRawPointer(Unmanaged.passUnretained(self).toOpaque())
        let core = withUnsafePointer(to: &core) { UnsafeRawPointer($0) }
        return MemoryRange(start, bytes: core + RaftServer.replicationBytes - start)
    }

    /// The memory of those that each command needs besides. They end with the first seven counters.
    var memoryOfCommands: MemoryRange {
        let start = withUnsafePointer(to: &appliedTerm) { UnsafeRawPointer($0) }
        return withUnsafePointer(to: &counters) { MemoryRange(start, bytes: UnsafeRawPointer($0) + 56 - start) }
    }

    /// Releases memory that only a busy server needs. A node has many servers, and few of them are busy.
    func releaseSpareMemory() {
        pending.releaseSpareMemory()
        commitLatencyTimer.releaseSpareMemory()
    }

    /// The name of a member by its storage identity.
    func name(of uid: ServerUID?) -> ServerID? { uid.flatMap { core.configuration.member($0)?.id } }
}
