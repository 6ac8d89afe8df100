import FlotillaConsensus
import FlotillaWire

/// What this node knows of another one.
final class Peer {
    // MARK: Identity

    let name: NodeName
    /// Where the node says that it can be reached; until its first hello, where the configuration or a member's entry
    /// says so.
    var address: NodeAddress
    /// `nil` while only a name and an address are known, from the configuration or a request.
    var id: NodeID?
    /// Why a node of another fleet was refused that has answered at its address since it last connected.
    var refusalOfStranger: String?
    var isStranger: Bool { refusalOfStranger != nil }
    /// The address that clients are told. They would take a node of another fleet for this one, and port 0 leads nowhere.
    var addressForClients: NodeAddress { isStranger && !isUp ? NodeAddress(host: address.host, port: 0) : address }
    /// How often the node was started.
    var incarnation = Incarnation(0)
    /// The start of this incarnation, from the node's hello; `nil` until one has come.
    var start: Hello.Start?
    /// The newest batch of its write-ahead log that the node has ever said to be durable.
    var lastBatch: UInt64 = 0
    /// The numbers of starts that were refused because they were on old copies of the disk. Starts that follow them are
    /// refused too.
    var refusedStarts: Set<UInt64> = []

    // MARK: Connections

    /// The connection in use; `nil` while there is none. The node can be down although it has one.
    var link: Link?
    /// Other connections, which both nodes have opened at the same time. One replaces `link` when that is closed. Empty
    /// while `link` is `nil`.
    var standby: [Link] = []
    /// Whether the node is connected, answers, and has not been silent for too long.
    var isUp = false
    /// Whether the node has said that it is stopping. Only a new connection resets this.
    var isLeaving = false
    var suspicionTimer: SuspicionTimer
    /// When the node last answered something that this one has sent. A node that sends, but never answers, does not
    /// receive.
    var lastAnswer: Instant
    var nextPing: Instant
    var pings = PingExchange()
    var votes = VotesInFlight()

    // MARK: Bulk data

    var window: SendWindow
    var fetches = FollowerReadLimiter()
    var repairReplies = RepairReplies()

    // MARK: Dialling

    /// The number of the attempt that is under way.
    var dial: UInt64?
    var isDialling: Bool { dial != nil }
    var nextDial: Instant
    /// How many attempts have failed in a row.
    var dialFailures = 0
    /// Whether it was connected, or an attempt has ended, since this node's start.
    var wasTried = false
    /// Addresses from the configuration and from other nodes, if they differ from `address`. They are tried in turn.
    var seedAddress: NodeAddress?
    var reportedAddress: NodeAddress?
    /// A connected node must be reached at the address that it advertises, because other nodes know no other address.
    var addressesToDial: [NodeAddress] {
        [address] + (link == nil ? [seedAddress, reportedAddress].compactMap { $0 } : [])
    }

    // MARK: What the node has said of itself

    /// What the node supports, according to its latest hello and ping.
    var features = RemoteCapabilities()
    /// What the current connection supports. No feature is announced while the node is disconnected.
    var linkFeatures: RemoteCapabilities { link?.features ?? RemoteCapabilities() }
    var willingness = Willingness.willing
    /// The names that both nodes hold, or may hold, for different clusters. Empty while it is down.
    var namesakes: [ClusterName: Namesake] = [:]
    /// When it may be asked about these again.
    var nextNamesakeCheck: Instant
    /// Whether it has no room for commands.
    var isFull = false
    /// How much its clusters may grow.
    var freeCapacity = FreeCapacity()
    /// When it has last said that it has no room; `nil` if it never has.
    var lastFull: Instant?
    /// Its wall clock; `nil` if it has not sent that.
    var wallClock: ClockReading?
    /// Its state machines, and the versions of each that it can run.
    var machines: [String: ClosedRange<MachineVersion>] = [:]
    /// How far it has got with the deleted clusters that this node remembers.
    var deletions = DeletionProgress()

    // MARK: Empty data directories

    /// Other nodes that came back with an empty data directory, as this one has said.
    var emptyNodes: [NodeName] = []
    /// Since when another node has been up under this one's name, with an empty data directory. Members on this one are
    /// not replaced before it has been missed for some time. `nil` while there is no such node.
    var missedSince: Instant?
    /// Whether a node of its name has been seen that had never had a server.
    var hasEmptySuccessor = false
    /// Whether this node has connected to the other at its address, and whether it is to try that although they are
    /// connected.
    var wasReached = false
    var isToBeReached = false

    // MARK: Shared clusters

    /// The sum of the `digestHash` of all `sharedServers`. Pings carry it.
    var digest: UInt64 = 0
    /// Servers of this node whose cluster has a member there, as far as they know.
    var sharedServers = ServerSet<Void>()
    /// Servers that should be among these, but the other node has not listed their cluster. Each has a note until when
    /// it is excluded from `sharedServers` and `digest`.
    var excludedServers = ServerSet<Instant>()
    /// The servers of both sets.
    var allSharedServers: [HostedServer] {
        excludedServers.isEmpty ? sharedServers.servers : sharedServers.servers + excludedServers.servers
    }
    /// Whether `allSharedServers` has any.
    var hasServers: Bool { !sharedServers.isEmpty || !excludedServers.isEmpty }
    /// How many pings in a row had another digest, and the digests of the last of them.
    var digestMismatches = 0
    var differingDigests: (own: UInt64, other: UInt64) = (0, 0)
    /// Whether the lists of clusters are to be exchanged, and the earliest time for that.
    var needsLeaderships = false
    var nextLeaderships = Instant(nanoseconds: 0)
    /// The end of the last long list.
    var lastLeaderships: PingExchange.Mark?
    /// The servers in the pages of the other node's list that have come so far. Empty between two lists.
    var listed: Set<ServerUID> = []

    var counters = PeerCounters()

    init(name: NodeName, address: NodeAddress, configuration: KernelConfiguration, now: Instant) {
        self.name = name
        self.address = address
        suspicionTimer = SuspicionTimer(
            floor: configuration.suspicionFloor, ceiling: configuration.suspicionCeiling,
            interval: configuration.pingInterval, now: now)
        window = SendWindow(limit: configuration.sendWindowBytes)
        nextDial = now
        nextPing = now
        nextNamesakeCheck = now
        lastAnswer = now
    }

    /// What shows that a node with this identity runs on an old copy of its data directory, or that its disk has lost
    /// records that were durable; `nil` if nothing does. A lower incarnation shows nothing: the hello may be late.
    func signOfOldCopy(_ saidIncarnation: Incarnation, _ said: Hello.Start) -> String? {
        if refusedStarts.contains(said.number) || refusedStarts.contains(said.previous) {
            return "it goes on from a start that was refused before"
        }
        if let start, saidIncarnation == incarnation, said.number != start.number {
            return "start number \(incarnation) on it was another one"
        }
        if let start, saidIncarnation.rawValue == incarnation.rawValue + 1, said.previous != start.number {
            return "it does not know of start number \(incarnation)"
        }
        if saidIncarnation > incarnation, said.lastBatch < lastBatch {
            return "its log had \(lastBatch) batches before and now has \(said.lastBatch)"
        }
        return nil
    }
}

/// Metrics of another node.
struct PeerCounters {
    var framesReceived: UInt64 = 0
    var connections: UInt64 = 0
    var suspicions: UInt64 = 0
    var leadershipLists: UInt64 = 0

    var values: [NamedValue] {
        [
            NamedValue("frames_received_total", framesReceived),
            NamedValue("connections_total", connections),
            NamedValue("suspicions_total", suspicions),
            NamedValue("leadership_lists_total", leadershipLists),
        ]
    }
}
