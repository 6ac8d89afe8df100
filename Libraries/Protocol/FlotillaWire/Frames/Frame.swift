/// The type of a frame, which determines the layout of the frame's body.
///
/// Each direction of a connection is a sequence of frames. A frame consists of a 16-byte `FrameHeader` and a body, and
/// all integers are little-endian. Receivers ignore extra bytes at the end of a body, so that a newer minor version can
/// add fields. docs/internals/client-protocol.md and Libraries/NodeProtocol.md describe the bodies, except
/// for the requests of operators and the archiver, which their types document.
///
/// The side that opened the connection sends `hello`, and the other side responds with `welcome` (see `Hello`). A node
/// serves three kinds of traffic on a single port:
///
/// - **Clients** send a `CommandBatch` or `QueryBatch`, in which each item has its own correlation ID, and receive a
///   `ResultBatch` or `Rejections`. Any other request is a `ClientRequest`, which receives one `ClientResponse` with
///   the same correlation ID. A node also pushes `SessionEvents` to clients.
/// - **Nodes** keep one connection per pair of nodes. A `PeerMessage` concerns the nodes or the members that they host.
///   A `ConsensusMessage` is a Raft message between two members of a cluster.
/// - **Archivers** back up and restore clusters. An archiver connects as a client, sends an `ArchiveRequest`, and
///   receives an `ArchiveResponse`.
///
/// Type numbers are never reused. A node responds with `error` to an unknown type from a client, and counts and skips
/// an unknown type from another node.
@_documentation(visibility: internal)
public enum FrameType: UInt8, Sendable, CaseIterable {
    // Frames for the handshake and for errors, which every connection uses.
    case hello = 1
    case welcome = 2
    case error = 3

    // Frames between nodes that concern a node as a whole.
    case ping = 16
    case pong = 17
    case leaderships = 18
    case serverStopped = 19
    case goodbye = 20
    case serversLost = 21
    case excluded = 22
    case emptyNodes = 23
    case startServer = 24
    case startServerReply = 25
    case deleteServer = 26
    case clustersDeleted = 27
    case machines = 28
    case forwardedCommand = 29
    case addresses = 30
    case deletionsHeard = 31

    // Frames from one member of a cluster to another, including the Raft messages.
    case appendEntries = 32
    case appendReply = 33
    case commitNotice = 34
    case voteRequest = 35
    case voteReply = 36
    case readRound = 37
    case readRoundReply = 38
    case readIndexRequest = 39
    case readIndexReply = 40
    case timeoutNow = 41
    case removed = 42
    case unknownServer = 43
    case installSnapshot = 44
    case snapshotRequest = 45
    case snapshotPart = 46
    case entriesRequest = 47
    case entriesReply = 48
    case memberDigest = 49
    case replacement = 50
    case progressQuery = 51
    case progressReport = 52

    // Frames between nodes that concern the fleet's list of nodes and its cluster names.
    case roster = 53
    case whoHas = 54
    case nameHolders = 55

    // Frames for commands and queries between a client and a node.
    case commands = 64
    case results = 65
    case rejections = 66
    case queries = 67
    case answers = 68

    // Frames for all other requests from a client to a node. Each request has one response.
    case locate = 80
    case located = 81
    case startCluster = 82
    case clusterStarted = 83
    case listClusters = 84
    case clusters = 85
    case members = 86
    case memberList = 87
    case overview = 88
    case nodeOverview = 89
    case transferLeadership = 90
    case triggerElection = 91
    case done = 92
    case takeSnapshot = 93
    case changeMembers = 94
    case memberChanged = 95
    case openSession = 96
    case sessionOpened = 97
    case deleteCluster = 98
    case keepSessions = 100
    case endSessions = 101
    case sessionEvents = 102
    case auxCommand = 103
    case auxReply = 104
    case controlServer = 105
    case meetNode = 106
    case awaitApplied = 107
    case readEntry = 108
    case entryRead = 109
    case startSingleServer = 110
    case watchSnapshots = 111
    case snapshotsAnnounced = 112
    case readSnapshot = 113
    case snapshotRead = 114
    case readLog = 115
    case logRead = 116
    case restorePart = 118
    case restored = 119
    case restoreEntries = 120
    case listNodes = 121
    case nodes = 122
    case forgetNode = 123
    case identities = 124
    case listVersions = 125
    case versions = 126
    case approveVersions = 127
    case rebuildNode = 128
    case findCluster = 129
    case clusterSearch = 130
    case listServers = 131
    case inspectCluster = 132
    case serverPage = 133
    case readRoster = 134
    case rosterRead = 135
    case markNode = 136
    case drainNode = 137
    case controlServerByUID = 138
    case approveFormatLevel = 139
    // `HealingRequest` has the number 140, and `SlowQueryNotice` has 141.
    case restoreServer = 142
    case decideRestore = 143
    case unfreeze = 144
    case listChanges = 145
    case changeList = 146
}

extension FrameType {
    /// Whether frames of this type carry a `ConsensusMessage`.
    public var isConsensus: Bool {
        (Self.appendEntries.rawValue...Self.removed.rawValue).contains(rawValue) || self == .installSnapshot
    }
}
