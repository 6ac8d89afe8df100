import FlotillaConsensus
import FlotillaWire

/// A node's settings for elections, sessions, memory, snapshots and cluster management.
///
/// The engine is the part of a node that runs its cluster members. To configure an embedded node, modify
/// `NodeConfiguration.engine` before starting the node. Every property has a default value.
public struct KernelConfiguration: Sendable {
    // MARK: Elections and other nodes

    /// The election timeouts and replication limits of the members on this node.
    public var raft = RaftSettings()
    /// The interval between pings to each other node.
    ///
    /// The default is 100 ms. The interval must be positive, less than ``suspicionCeiling``, and at most one day.
    public var pingInterval: Duration = .milliseconds(100)
    /// The minimum time without a message after which another node is considered down.
    ///
    /// The failure detector waits longer for a node whose messages arrive irregularly. The default is 500 ms.
    public var suspicionFloor: Duration = .milliseconds(500)
    /// The maximum time without a message after which another node is considered down.
    ///
    /// This limit applies however irregularly the node's messages arrive. The default is 3 seconds.
    public var suspicionCeiling: Duration = .seconds(3)
    /// The minimum and maximum delay between attempts to connect to another node.
    ///
    /// The delay grows with each failure. The default is 20 ms to 1 second. The minimum must be positive and at most
    /// one day.
    public var redialDelay: ClosedRange<Duration> = .milliseconds(20)...(.seconds(1))
    /// The time within which a new connection must send its handshake message, or be closed.
    ///
    /// The default is 5 seconds. The value must be positive.
    public var helloPatience: Duration = .seconds(5)

    /// The number of unsent bytes at which a connection to another node stops accepting log entries and snapshot
    /// chunks. The runtime may buffer another 16 KiB without reporting them.
    package var sendWindowBytes = 240 << 10

    /// Sets the election timeout, and scales the related timeouts in proportion to their defaults.
    ///
    /// This method overwrites `raft.lostLeaderDelay`, `raft.freshStartDelay`, ``suspicionFloor``, ``suspicionCeiling``,
    /// ``helloPatience`` and ``startGrace``, so call it before you customize those settings.
    ///
    /// - Parameter timeout: The election timeout, which must be positive. The default of 500 ms suits network round
    ///   trips of up to 100 ms.
    public mutating func scaleTimeouts(toElectionTimeout timeout: Duration) {
        let usual = KernelConfiguration()
        let factor = timeout / usual.raft.electionTimeout
        func scaled(_ range: ClosedRange<Duration>) -> ClosedRange<Duration> {
            (range.lowerBound * abs(factor))...(range.upperBound * abs(factor))
        }
        raft.electionTimeout = timeout
        raft.lostLeaderDelay = scaled(usual.raft.lostLeaderDelay)
        raft.freshStartDelay = scaled(usual.raft.freshStartDelay)
        suspicionFloor = usual.suspicionFloor * factor
        suspicionCeiling = usual.suspicionCeiling * factor
        helloPatience = usual.helloPatience * factor
        startGrace = usual.startGrace * factor
    }

    /// Whether a member on this node acts as leader only while no member on another node can.
    ///
    /// The member still votes. The default is `false`.
    public var leadsAsLastResort = false

    // MARK: Commands, queries and sessions

    /// The maximum size of an encoded command in bytes.
    ///
    /// Larger commands are rejected with `tooLarge`. The default is 8 MiB, and the maximum is 16 MiB.
    public var commandBytes = Limits.commandBytesDefault
    /// The number of bytes of log entries that one member applies before the node serves other members.
    ///
    /// The limit prevents a long replay from delaying other clusters. The default is 4 MiB.
    public var applyBytesPerTurn = 4 << 20
    /// The size up to which a frame of commands is appended even if the member's time budget is used up. Appending such
    /// a frame takes about as long as queueing it.
    package var shortFrameBytes = 4 << 10
    /// The range of the limit on a leader's entries that are not durable yet, in bytes. See `AppendWindow`.
    package var appendWindowBytes = (128 << 10)...(8 << 20)
    /// The maximum time that a query waits on the node before being rejected, for example while a consistent query
    /// waits for a majority.
    ///
    /// The default is 30 seconds. The value must be positive.
    public var readPatience: Duration = .seconds(30)
    /// The time after which a session expires if the cluster receives nothing from its client.
    ///
    /// A client can choose a different lease for its own session. The default is 60 seconds. The value must be
    /// positive.
    public var sessionLease: Duration = .seconds(60)
    /// The maximum number of client sessions in one cluster.
    ///
    /// Additional sessions are rejected with `busy`. The default is 10,000.
    public var sessionsPerCluster = 10_000

    // MARK: Memory and the write-ahead log

    /// The node's memory limit in bytes, or `nil` (the default) for no limit.
    ///
    /// The limit must be at least 256 MiB. Half of the limit is available for the state of the state machines. Beyond
    /// that amount, leaders reject commands that may increase the state, although small clusters can use an additional
    /// reserve. Setting this property lowers ``memoryTableBytes`` to at most one eighth of the limit.
    public var memoryMaxBytes: Int? {
        didSet {
            guard let memoryPlan else { return }
            memoryTableBytes = min(memoryTableBytes, memoryPlan.entries)
            // Limit the number of write-ahead log files, because a restart reads all their entries into memory.
            extraLogFiles = min(extraLogFiles, max(0, memoryPlan.limit / 4 / logFileBytes - logFilesBehind))
        }
    }
    package var memoryPlan: MemoryPlan? { memoryMaxBytes.map(MemoryPlan.init) }
    /// The size of one write-ahead log file in bytes.
    package var logFileBytes = 64 << 20
    /// The maximum total size of the log entries that all members on this node keep in memory, in bytes.
    ///
    /// At the limit, leaders reject new commands with `busy`, and followers apply backpressure to their leaders. The
    /// default is 1 GiB. The value must be positive.
    public var memoryTableBytes = 1 << 30
    /// The size of a member's in-memory log entries, in bytes, at which the entries are flushed to segment files.
    ///
    /// The node checks this threshold when a write-ahead log file is full, and postpones the flush if the member is
    /// about to take a snapshot. The default is 1 MiB.
    public var flushBytes = 1 << 20
    /// The number of full write-ahead log files to retain before the remaining entries are moved out of the oldest
    /// file.
    ///
    /// Retaining files avoids small flushes for members that write little. By default, the node retains 4 files, and up
    /// to 8 more if many members are writing. On a small disk, the default is lower. A value that you set is used
    /// unchanged.
    public var logFilesBehind = 4 { didSet { (extraLogFiles, isLogFilesBehindSet) = (0, true) } }
    package private(set) var isLogFilesBehindSet = false
    /// The maximum number of files to retain in addition to `logFilesBehind`. One file is added for every
    /// `serversPerExtraLogFile` members that write to the write-ahead log. Setting `logFilesBehind` resets this limit
    /// to 0.
    package var extraLogFiles = 8
    package var serversPerExtraLogFile = 100
    /// The size up to which a member's in-memory entries are copied to the newest write-ahead log file instead of being
    /// flushed to a segment.
    ///
    /// The node copies the entries to release an older file. The default is 4 KiB.
    public var carryBytes = 4 << 10
    /// The maximum total size of the entries that are copied to release one write-ahead log file, in bytes.
    ///
    /// The default is 8 MiB. See ``carryBytes``.
    public var carriedBytesPerFile = 8 << 20
    /// The time without a completed write after which a disk with pending write-ahead log writes is considered stalled.
    ///
    /// The disk is also considered stalled if more than 1% of writes take longer than this limit. Leaders on this node
    /// then transfer leadership to other nodes. The default is 1 second. The value must be positive.
    public var diskStallLimit: Duration = .seconds(1)
    /// The time without a completed write after which a node with pending write-ahead log writes stops with an error.
    ///
    /// The limit does not apply while the node waits for free disk space. The default is 10 seconds. The value must be
    /// positive.
    public var diskHangLimit: Duration = .seconds(10)

    // MARK: Snapshots and segments

    /// The number of bytes of applied log entries after which a member takes a snapshot.
    ///
    /// The default is 64 MiB. If the previous snapshot is larger, its size is used as the interval instead. Each
    /// interval is shortened randomly by up to 25%, so that the members of a cluster take snapshots at different times.
    public var snapshotBytes = 64 << 20
    /// The interval at which a member reclaims disk space if its files are much larger than its live data.
    ///
    /// A member also checks whenever its node has applied four times ``snapshotBytes``, and checks more often when disk
    /// space is low. The default is 60 seconds. The value must be positive.
    public var reclaimInterval: Duration = .seconds(60)
    /// The minimum number of log entries between a snapshot that a state machine requests and the previous snapshot.
    ///
    /// The default is 4,096.
    public var snapshotInterval = 4_096
    /// The minimum number of log entries between a checkpoint and the previous checkpoint or snapshot.
    ///
    /// If a state machine requests a checkpoint earlier, the checkpoint is deferred until this distance is reached. The
    /// default is 16,384.
    public var checkpointInterval = 16_384
    /// The number of log entries to retain before a snapshot, so that a slightly lagging follower can catch up without
    /// the snapshot.
    ///
    /// The default is 8,192. ``logTailBytes`` and ``memoryTailBytes`` limit the size of these entries.
    public var logTail = 8_192
    /// The maximum size of the entries that a member retains for ``logTail``, in bytes.
    ///
    /// The limit is approximate because segments are removed as a whole. The default is 128 MiB.
    ///
    /// A member retains further entries for archivers and for followers that are receiving a snapshot. Those entries
    /// may be as large as the member's live data. Beyond that size, all members on the node share an allowance of twice
    /// this value.
    public var logTailBytes = 128 << 20
    /// The maximum size of the ``logTail`` entries that a member keeps in memory because they are not in a segment, in
    /// bytes.
    ///
    /// The default is 8 MiB.
    public var memoryTailBytes = 8 << 20
    /// The maximum number of members on this node that can receive a snapshot at the same time.
    ///
    /// The default is 8. The value must be positive.
    public var incomingSnapshots = 8
    /// The maximum number of compactions from one major compaction to the next.
    ///
    /// A minor compaction only deletes segments that are no longer needed. A major compaction also rewrites segments
    /// that contain little live data. The default is 4.
    public var minorCompactions = 4
    /// The maximum number of log entries in a segment file.
    ///
    /// A node overwrites this value at startup. Set `NodeConfiguration.segmentMaxEntries` instead.
    public var segmentMaxEntries = 32_768
    /// The maximum size of the log entries in a segment file, in bytes, unless a single entry is larger.
    ///
    /// A node overwrites this value at startup. Set `NodeConfiguration.segmentMaxBytes` instead.
    public var segmentMaxBytes = 64 << 20
    /// Overrides of the snapshot and segment settings for individual clusters.
    ///
    /// Each key is a cluster name, or a name prefix followed by `*`. An exact name takes precedence, followed by the
    /// longest matching prefix.
    public var clusters: [String: ClusterSettings] = [:]

    // MARK: State machines

    /// The policy that determines when a cluster switches to a newer version of its state machine.
    ///
    /// The default is ``MachineUpgrade/all``. With any other policy, upgrading the format level requires an operator's
    /// approval.
    public var machineUpgrade = MachineUpgrade.all
    /// The number of worker threads that run the commands and queries of your state machines.
    ///
    /// With the default, 0, your code runs on the node's event loop, so a slow call delays all clusters. With worker
    /// threads, the state machines of different clusters run concurrently, and must not share unsynchronized data. A
    /// slow call occupies one thread. Built-in state machines always run on the event loop.
    public var machineThreads = 0
    /// The longest time for which one call into your code may run. The default is 5 minutes.
    ///
    /// If a call on a worker thread reaches the limit, the member is halted, or restarted if the call was a query.
    /// After four such queries, the member rejects all queries until the process restarts. The process exits with status
    /// 70 when `machineThreads` + 16 threads are stuck.
    ///
    /// If a call blocks the event loop for this long, the node logs the member and exits the process with status 70,
    /// unless the node hosts only one cluster. After the restart, the member is halted, unless the call was a query.
    ///
    /// The limit does not apply to encoding and decoding snapshots. The value must be positive.
    public var machineCallLimit: Duration = .seconds(300)
    /// The number of log entries in each range over which members compare their replies to detect divergence.
    ///
    /// The default is 4,096, and 0 disables all comparisons. The value must be the same on all nodes.
    public var comparedEntries = 4_096
    /// The minimum number of log entries between comparisons of the members' complete states.
    ///
    /// The default is 262,144.
    public var comparedStateInterval = 262_144
    /// The policy that determines which members stop applying commands when they diverge from the majority.
    ///
    /// The default is ``HaltDiffering/all``.
    public var haltDiffering = HaltDiffering.all

    // MARK: Clusters and their members

    /// The time that the creation of a cluster waits for the remaining members after a majority has started.
    ///
    /// The default is 500 ms.
    public var startGrace: Duration = .milliseconds(500)
    /// The interval at which another node is asked to start a member that is missing on that node.
    ///
    /// The default is 1 second.
    public var lateStartInterval: Duration = .seconds(1)
    /// The minimum time for which the node keeps the record of a deleted cluster, unless ``deletionsMax`` is exceeded.
    ///
    /// During this time, a client can safely retry a request to create the cluster whose outcome is unknown. The
    /// default is 10 minutes.
    public var deletionMemory: Duration = .seconds(600)
    /// The maximum number of records of deleted clusters that the node keeps.
    ///
    /// The records inform nodes that missed a deletion. Beyond the limit, the oldest records are discarded. The default
    /// is 1,000,000. The value must be positive.
    public var deletionsMax = 1_000_000
    /// The number of records of deleted clusters that the node keeps even after all nodes have confirmed the deletions.
    ///
    /// The default is 16,384. ``deletionsMax`` takes precedence.
    public var deletionsMin = 16_384
    /// The time to wait before rebuilding the members of a node that returns with an empty data directory.
    ///
    /// With `nil`, or while several nodes are empty, the members are rebuilt only at an operator's request. Zero means
    /// no delay, unlike `rebuild-after-seconds`, where 0 disables the automatic rebuild. The default is 10 minutes, and
    /// the maximum is 365 days.
    public var rebuildAfter: Duration? = .seconds(600)
    /// Whether leaders on this node automatically add, move and remove the members of managed clusters, and balance
    /// leadership.
    ///
    /// The default is `true`. Use the same value on all nodes.
    public var healsAutomatically = true
    /// The time for which a node must be unreachable before managed clusters move their members to other nodes.
    ///
    /// `nil` disables replacement. Zero does not, unlike 0 for `replace-after-seconds`. The default is 30 minutes, and
    /// the maximum is 365 days.
    public var replaceAfter: Duration? = .seconds(1_800)
    /// The time for which a node must be healthy before members or leadership are moved to the node. Also the time for
    /// which a new leader is exempt from balancing, and for which a new member may make no progress.
    package var stableAfter = Duration.seconds(60)
    /// Whether the node may coordinate the census that creates the catalogue. Tests disable the census to simulate a
    /// fleet during an upgrade.
    package var keepsCatalogue = true
    /// Whether a node with an empty data directory waits for an existing fleet to connect before the node creates a
    /// cluster or becomes ready.
    package var awaitsFleet = true
    /// The number of days for which the files of deleted members are retained for recovery.
    ///
    /// The files are removed earlier if disk space is low. The default is 7, and 0 removes the files immediately.
    public var discardedDays = 7

    // MARK: Reports

    /// The path of the data directory that the node's status reports show.
    ///
    /// The engine itself opens no files. A node overwrites this value at startup, so set
    /// `NodeConfiguration.dataDirectory` instead.
    public var dataDirectory = ""
    /// The node's failure domain, such as a rack or a data centre.
    ///
    /// The zone is shared with the other nodes, and the members of a new cluster are spread across zones. The name must
    /// not exceed 255 bytes, and is empty by default.
    public var zone = ""

    /// Creates a configuration with the default values.
    public init() {}
}
