import FlotillaConsensus
import FlotillaWire

/// The state that this node keeps about another node.
package final class Peer {
    // MARK: Identity

    package let name: NodeName
    /// The address that the peer advertises. Before the peer's first handshake, the address comes from the `peers`
    /// setting or from a cluster's configuration.
    package internal(set) var address: NodeAddress
    /// The peer's node ID, or `nil` while only a name and an address are known from the settings or a client's request.
    package internal(set) var id: NodeID?
    /// The number of times that the peer has been started.
    package internal(set) var incarnation = Incarnation(0)
    /// The identifiers of the peer's current run from its handshake, or `nil` until they are known.
    var start: Hello.Start?
    /// The highest write-ahead log batch number that the peer has ever reported as durable.
    var lastBatch: UInt64 = 0
    /// The numbers of the peer's runs that were refused because they used an outdated copy of the data directory. Later
    /// runs on the same copy are also refused.
    var refusedStarts: Set<UInt64> = []

    // MARK: Connections

    /// The active connection, or `nil` if there is none. The peer can be considered down even though it has a
    /// connection.
    package internal(set) var link: Link?
    /// Additional connections that exist because both nodes dialled at the same time. One of them replaces `link` when
    /// `link` is closed. Empty while `link` is `nil`.
    var standby: [Link] = []
    /// Whether the peer is connected, responds to this node's messages, and is not suspected by the failure detector.
    package internal(set) var isUp = false
    /// Whether the peer has announced that it is shutting down. Only a new connection resets this flag.
    var isLeaving = false
    var suspicionTimer: SuspicionTimer
    /// The time at which the peer last responded to a message from this node. A peer that sends messages but never
    /// responds is assumed not to receive this node's messages.
    var lastAnswer: Instant
    var nextPing: Instant
    var pings = PingExchange()
    var votes = VotesInFlight()

    // MARK: Bulk data

    var window: SendWindow
    var fetches = FollowerReadLimiter()
    var repairReplies = RepairReplies()

    // MARK: Dialling

    /// The number of the running connection attempt, or `nil` if no attempt is running.
    var dial: UInt64?
    var isDialling: Bool { dial != nil }
    var nextDial: Instant
    /// The number of consecutive failed connection attempts.
    var dialFailures = 0
    /// Whether the peer has connected, or a connection attempt has finished, since this node started.
    package internal(set) var wasTried = false
    /// The peer's address from the settings, if it differs from `address`. `reportedAddress` is the same for an address
    /// that another node has reported. Connection attempts rotate through all addresses.
    package internal(set) var seedAddress: NodeAddress?
    var reportedAddress: NodeAddress?
    /// The addresses at which to dial the peer. A connected peer is dialled only to verify its advertised address,
    /// because other nodes know no other address.
    var addressesToDial: [NodeAddress] {
        [address] + (link == nil ? [seedAddress, reportedAddress].compactMap { $0 } : [])
    }

    // MARK: Status reported by the peer

    /// The checksum of the peer's executable, or `nil` until the running process has sent the checksum.
    var program: UInt64?
    package internal(set) var willingness = Willingness.willing
    /// Whether the peer reports that it lacks the memory or disk space for new commands.
    package internal(set) var isFull = false
    /// The free memory and disk space that the peer has reported.
    package internal(set) var freeCapacity = FreeCapacity()
    /// The time at which the peer last reported a lack of memory or disk space, or `nil` if it never has.
    var lastFull: Instant?
    /// The latest reading of the peer's wall clock, or `nil` if the peer has not sent its time.
    var wallClock: ClockReading?

    // MARK: The advertised address

    /// Whether this node has successfully dialled the peer at its advertised address. `isToBeReached` requests such a
    /// test even though the peer is already connected.
    package internal(set) var wasReached = false
    var isToBeReached = false

    // MARK: Shared clusters

    /// The sum of the `digestHash` values of all members in `sharedServers`. Pings carry the digest, so that the nodes
    /// can detect that they disagree about terms or leaders.
    var digest: UInt64 = 0
    /// The local members whose clusters also have a member on the peer, according to the local members' configurations.
    var sharedServers = ServerSet<Void>()
    /// The local members that are temporarily excluded from `sharedServers` and `digest`, because the peer's leadership
    /// list did not contain their cluster. Each member's note is the time at which the exclusion ends.
    var unlistedServers = ServerSet<Instant>()
    /// The members in `sharedServers` and `unlistedServers`.
    package var allSharedServers: [HostedServer] {
        unlistedServers.isEmpty ? sharedServers.servers : sharedServers.servers + unlistedServers.servers
    }
    /// Whether `allSharedServers` is non-empty.
    package var hasServers: Bool { !sharedServers.isEmpty || !unlistedServers.isEmpty }
    /// The number of consecutive pings whose digest differed from `digest`. `differingDigests` holds both digests from
    /// the last such ping.
    var digestMismatches = 0
    var differingDigests: (own: UInt64, other: UInt64) = (0, 0)
    /// Whether an exchange of leadership lists with the peer is scheduled. `nextLeaderships` is the earliest time for
    /// the exchange.
    var needsLeaderships = false
    var nextLeaderships = Instant(nanoseconds: 0)
    /// The position in the outgoing stream of the last long leadership list, which is used to determine whether the
    /// list is still in transit.
    var lastLeaderships: PingExchange.Mark?
    /// The members in the pages of the peer's leadership list that have arrived so far. Empty between lists.
    var listed: Set<ServerUID> = []

    package internal(set) var counters = PeerCounters()
    package internal(set) var restarts = RecentRestarts()
    package var attachment = Attachment()

    init(name: NodeName, address: NodeAddress, configuration: KernelConfiguration, now: Instant) {
        self.name = name
        self.address = address
        suspicionTimer = SuspicionTimer(
            floor: configuration.suspicionFloor, ceiling: configuration.suspicionCeiling,
            interval: configuration.pingInterval, now: now)
        window = SendWindow(limit: configuration.sendWindowBytes)
        nextDial = now
        nextPing = now
        lastAnswer = now
    }

    /// Returns a description of the evidence in a handshake that the peer runs on an outdated copy of its data
    /// directory, or that its disk has lost durable records. Returns `nil` if there is no evidence. A lower incarnation
    /// number is not evidence, because the handshake may have been delayed.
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

/// The counters that this node keeps for the metrics of one peer.
package struct PeerCounters {
    var framesReceived: UInt64 = 0
    package internal(set) var connections: UInt64 = 0
    var suspicions: UInt64 = 0
    var leadershipLists: UInt64 = 0

    package var values: [NamedValue] {
        [
            NamedValue("frames_received_total", framesReceived),
            NamedValue("connections_total", connections),
            NamedValue("suspicions_total", suspicions),
            NamedValue("leadership_lists_total", leadershipLists),
        ]
    }
}
