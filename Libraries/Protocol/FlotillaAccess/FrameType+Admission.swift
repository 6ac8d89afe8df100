import FlotillaWire

/// The senders from which a node accepts a type of frame.
package enum Admission: Hashable, Sendable {
    /// Any node or client that has completed the TLS handshake.
    case everybody
    /// Only other nodes.
    case nodes
    /// Nodes, and clients that have the given permission for the resource in `ClientRequest.place`.
    case clients(Right)
    /// The frame is a response that nodes send, and is never accepted as a request.
    case answer
}

extension FrameType {
    /// The senders from which a node accepts frames of this type. This is the only definition of these rules. The
    /// switch has no default, so that every new frame type must be classified here.
    package var admission: Admission {
        switch self {
        case .hello, .welcome, .error, .listNodes: .everybody

        case .ping, .pong, .leaderships, .serverStopped, .goodbye, .serversLost, .excluded, .startServer,
            .startServerReply, .deleteServer, .clustersDeleted, .machines, .forwardedCommand, .addresses,
            .deletionsHeard, .emptyNodes, .roster, .whoHas, .nameHolders:
            .nodes
        case .appendEntries, .appendReply, .commitNotice, .voteRequest, .voteReply, .readRound, .readRoundReply,
            .readIndexRequest, .readIndexReply, .timeoutNow, .removed, .unknownServer, .installSnapshot,
            .snapshotRequest, .snapshotPart, .entriesRequest, .entriesReply, .memberDigest,
            .replacement, .progressQuery, .progressReport:
            .nodes

        case .locate, .members, .listClusters, .overview, .listVersions, .findCluster, .listServers, .inspectCluster,
            .listChanges, .readRoster:
            .clients(.observe)
        case .queries, .awaitApplied: .clients(.read)
        case .commands, .openSession, .keepSessions, .endSessions, .auxCommand: .clients(.write)
        // These requests need the `archive` permission because logs and snapshots can contain data that has since been
        // deleted.
        case .takeSnapshot, .readEntry, .readSnapshot, .readLog, .watchSnapshots: .clients(.archive)
        case .startCluster, .transferLeadership, .triggerElection, .changeMembers, .deleteCluster, .controlServer,
            .startSingleServer, .restoreServer, .restorePart, .restoreEntries, .decideRestore, .unfreeze, .meetNode,
            .forgetNode,
            .approveVersions, .rebuildNode, .markNode, .drainNode, .controlServerByUID, .approveFormatLevel:
            .clients(.admin)

        case .results, .rejections, .answers, .located, .clusterStarted, .clusters, .memberList, .nodeOverview, .done,
            .memberChanged, .sessionOpened, .sessionEvents, .auxReply, .entryRead, .snapshotsAnnounced, .snapshotRead,
            .logRead, .restored, .nodes, .identities, .versions, .clusterSearch, .serverPage, .changeList, .rosterRead:
            .answer
        }
    }
}
