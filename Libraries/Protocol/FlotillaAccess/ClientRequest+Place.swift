import FlotillaWire

/// What a request is about: to that a client must have the right that `FrameType.admission` names.
public enum RequestPlace: Equatable, Sendable {
    /// A cluster.
    case cluster(ClusterName)
    /// The cluster of this server.
    case server(ServerUID)
    /// The node, and with it all clusters.
    case node
}

extension ClientRequest {
    /// What it is about. A new request does not compile until it is decided here.
    public var place: RequestPlace {
        switch self {
        case .locate(let cluster, _, _), .controlServer(let cluster, _, _): .cluster(cluster)
        case .startCluster(let request): .cluster(request.name)
        case .startServer(let request): .cluster(request.name)
        case .members(let server), .transferLeadership(let server, _, _), .triggerElection(let server),
            .takeSnapshot(let server, _), .changeMembers(let server, _, _, _), .openSession(let server, _, _),
            .openSessionWithLease(let server, _, _, _), .keepSessions(let server, _), .endSessions(let server, _),
            .auxCommand(let server, _, _),
            .deleteCluster(let server, _), .awaitApplied(let server, _, _), .readEntry(let server, _, _):
            .server(server)
        case .listClusters, .listNodes, .overview, .meetNode, .forgetNode, .listVersions, .approveVersions,
            .rebuildNode:
            .node
        case .archive(let request): request.place
        case .fleet(let request): request.place
        }
    }
}

extension ArchiveRequest {
    fileprivate var place: RequestPlace {
        switch self {
        case .watch: .node
        case .readSnapshot(let server, _, _), .readLog(let server, _, _), .restorePart(let server, _, _, _),
            .restoreEntries(let server, _, _):
            .server(server)
        case .restoreServer(let request): .cluster(request.name)
        }
    }
}

extension FleetRequest {
    fileprivate var place: RequestPlace {
        switch self {
        case .findCluster(let name, _), .inspectCluster(let name, _), .controlServer(let name, _, _, _): .cluster(name)
        case .listServers, .readRoster, .markNode, .drainNode, .approveFormatLevel: .node
        }
    }
}

extension HealingRequest {
    /// What it is about.
    package var place: RequestPlace {
        switch action {
        case .awaitReadiness, .listNames: .node
        case .setIntent(let server, _): .server(server)
        case .forgetCluster(let name, _), .forceShrink(let name, _): .cluster(name)
        }
    }

    /// The type of request that needs the same right, and under which the log names a change.
    package var counterpart: FrameType {
        switch action {
        case .awaitReadiness: .overview
        case .setIntent: .changeMembers
        case .forgetCluster: .deleteCluster
        case .forceShrink: .controlServer
        case .listNames: .listClusters
        }
    }
}
