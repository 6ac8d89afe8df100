import FlotillaConsensus
import FlotillaWire

/// The settings of a kernel. Each property is initialised to its default.
public struct KernelConfiguration: Sendable {
    // MARK: Elections and other nodes

    /// Election timeouts, and how much is sent to a follower at a time.
    public var raft = RaftSettings()
    /// How often the node sends a ping to each other node.
    public var pingInterval: Duration = .milliseconds(100)
    /// The shortest silence after which another node counts as down. The limit is higher where its frames come
    /// irregularly.
    public var suspicionFloor: Duration = .milliseconds(500)
    /// The longest silence after which another node counts as down, however irregularly its frames come.
    public var suspicionCeiling: Duration = .seconds(3)
    /// The shortest and the longest pause between two attempts to connect to another node.
    public var redialDelay: ClosedRange<Duration> = .milliseconds(20)...(.seconds(1))
    /// How long a new connection may stay open without a hello.
    public var helloPatience: Duration = .seconds(5)

    /// No entries or chunks are added to the connection to another node while it has this many unsent bytes. The runtime
    /// may hold 16 KiB more without reporting them.
    package var sendWindowBytes = 240 << 10

    /// Sets the election timeout, and scales the default timeouts between nodes with it. The default of 500 ms suits round
    /// trips up to 100 ms.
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

    /// Whether the node leads a cluster only while no member on another node can.
    public var leadsAsLastResort = false

    // MARK: Commands, queries and sessions

    /// The longest command, in bytes.
    public var commandBytes = Limits.commandBytesDefault
    /// How many bytes of entries are applied to one state machine in one turn, so that a long replay does not hold up
    /// other servers.
    public var applyBytesPerTurn = 4 << 20
    /// A frame of commands up to this length never waits for time: appending it is about as quick as queueing it.
    package var shortFrameBytes = 4 << 10
    /// How long a consistent query may wait for a majority before it is refused.
    public var readPatience: Duration = .seconds(30)
    /// How long a client session lives without a sign of its client.
    public var sessionLease: Duration = .seconds(60)
    /// How many client sessions a cluster may have. Further ones are refused as `busy`.
    public var sessionsPerCluster = 10_000

    // MARK: Memory and the write-ahead log

    /// The memory that the node may use, at least 256 MiB; `nil` for no limit. Half of it is for the states of its machines,
    /// and leaders refuse commands that would exceed that. Setting it lowers `memoryTableBytes` to an eighth of it.
    public var memoryMaxBytes: Int? {
        didSet {
            guard let memoryPlan else { return }
            memoryTableBytes = min(memoryTableBytes, memoryPlan.entries)
            // A restart reads the entries of all log files into memory.
            extraLogFiles = min(extraLogFiles, max(0, memoryPlan.limit / 4 / logFileBytes - logFilesBehind))
        }
    }
    package var memoryPlan: MemoryPlan? { memoryMaxBytes.map(MemoryPlan.init) }
    /// The length of a file of the write-ahead log.
    package var logFileBytes = 64 << 20
    /// How many bytes of entries all servers together may hold in memory. Then leaders refuse new commands as `busy`,
    /// and followers take none.
    public var memoryTableBytes = 1 << 30
    /// When a log file is full, each server with at least this many bytes of entries in memory is flushed to segments.
    public var flushBytes = 1 << 20
    /// How many full log files are kept before the servers with few bytes in the oldest must leave it too.
    public var logFilesBehind = 4 { didSet { extraLogFiles = 0 } }
    /// Unless `logFilesBehind` is set, one more file is kept for each `serversPerExtraLogFile` that write into the log,
    /// up to this number.
    package var extraLogFiles = 8
    package var serversPerExtraLogFile = 100
    /// A server with at most this many bytes of entries leaves a log file by having them written to the newest one
    /// again.
    public var carryBytes = 4 << 10
    /// How many bytes may be written again for each file.
    public var carriedBytesPerFile = 8 << 20
    /// How long nothing may become durable, although records wait for it, before leaders on this node hand over.
    public var diskStallLimit: Duration = .seconds(1)
    /// How long that may last before the node ends.
    public var diskHangLimit: Duration = .seconds(10)

    // MARK: Snapshots and segments

    /// A snapshot is taken when this many bytes of entries were applied since the last one. If that was longer, its
    /// length counts.
    ///
    /// Each server takes its snapshots up to a quarter earlier, by a random amount that it draws anew each time. So the
    /// members of a cluster do not take them all at once.
    public var snapshotBytes = 64 << 20
    /// How often a server checks whether its files are much larger than its live data, and gives the rest back. It also
    /// does so whenever its node has applied four times `snapshotBytes`.
    public var reclaimInterval: Duration = .seconds(60)
    /// The fewest entries between two snapshots that the state machine asks for.
    public var snapshotInterval = 4_096
    /// The fewest entries between a checkpoint and the checkpoint or snapshot before it. If a state machine asks for
    /// one earlier, it is taken then.
    public var checkpointInterval = 16_384
    /// How many entries before a snapshot are kept for followers that are a little behind.
    public var logTail = 8_192
    /// How many bytes of these are kept at most, as far as whole segments allow. The node keeps twice as much, for all
    /// its servers together, for members that receive a snapshot and for archivers.
    public var logTailBytes = 128 << 20
    /// How many bytes of these are kept in memory at most, if they are in no segment.
    public var memoryTailBytes = 8 << 20
    /// How many servers of this node may receive a snapshot at the same time.
    public var incomingSnapshots = 8
    /// After how many minor compactions segments with little left in them are rewritten at the latest.
    public var minorCompactions = 4
    /// How many entries a segment holds at most.
    public var segmentMaxEntries = 32_768
    /// How many bytes of entries a segment holds at most, unless a single entry is longer.
    public var segmentMaxBytes = 64 << 20
    /// Other values for the servers of some clusters, by the cluster's name, or by the beginning of names followed by
    /// `*`. A whole name takes precedence, then the longest beginning.
    public var clusters: [String: ClusterSettings] = [:]

    // MARK: State machines

    /// When a cluster runs a higher version of its state machine.
    public var machineUpgrade = MachineUpgrade.all
    /// Members compare their replies over ranges of this many entries; 0 to compare nothing. Must be the same on all
    /// nodes.
    public var comparedEntries = 4_096
    /// The fewest entries between two comparisons of whole states.
    public var comparedStateInterval = 262_144
    /// Which servers halt when their state differs from that of a majority.
    public var haltDiffering = HaltDiffering.shipped

    // MARK: Clusters and their members

    /// How long the start of a cluster waits for the other members once a majority runs.
    public var startGrace: Duration = .milliseconds(500)
    /// How often a node that lacks a member is asked to start it.
    public var lateStartInterval: Duration = .seconds(1)
    /// How long a deleted cluster is remembered at least. A client that does not know how its first attempt to start
    /// the cluster ended may try again for this long.
    public var deletionMemory: Duration = .seconds(600)
    /// How many deleted clusters are remembered at most for nodes that have not heard of the deletion.
    public var deletionsMax = 1_000_000
    /// How many deleted clusters are remembered in any case.
    public var deletionsMin = 16_384
    /// How long after a node came back with an empty data directory its members are replaced, unless another node is
    /// empty too. `nil` to replace them only when an operator says so.
    public var rebuildAfter: Duration? = .seconds(600)
    /// Whether leaders on this node add, move and remove the members of managed clusters, and spread leadership.
    public var healsAutomatically = true
    /// How long a voter must not have heard from a node before its managed cluster moves its member away from that node.
    /// `nil` for never.
    public var replaceAfter: Duration? = .seconds(1_800)
    /// How long a node must have been well before members or leaders are moved to it. A new leader is left alone for as long,
    /// and a new member may stall for as long.
    package var stableAfter = Duration.seconds(60)
    /// Whether the node coordinates a census. Tests turn that off to have a fleet as it is during an upgrade.
    package var keepsCatalogue = true
    /// Whether an empty node gives an existing fleet time to dial it before it creates a cluster or becomes ready.
    package var awaitsFleet = true
    /// For how many days the data of deleted servers is kept, if there is room; 0 to remove it at once.
    public var discardedDays = 7

    // MARK: Reports

    /// The node's data directory, as overviews name it. The kernel itself opens no files.
    public var dataDirectory = ""
    /// The zone that the node is in, such as a rack or a data centre, at most 255 bytes. The roster has it, and
    /// the members of a new cluster are spread over zones.
    public var zone = ""

    /// The defaults.
    public init() {}
}
