import FlotillaWire

/// The resource that a request accesses. A client needs the permission from `FrameType.admission` for this resource.
package enum RequestPlace: Equatable, Sendable {
    /// The cluster with this name.
    case cluster(ClusterName)
    /// The cluster to which the member with this ID belongs.
    case server(ServerUID)
    /// The whole node, which requires the permission for all clusters.
    case node
}

extension ClientRequest {
    /// The resource for which the client needs a permission. The switch has no default, so that every new request type
    /// must be classified here.
    package var place: RequestPlace {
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
            .restoreEntries(let server, _, _), .decideRestore(let server, _, _), .unfreeze(let server, _):
            .server(server)
        case .restoreServer(let request): .cluster(request.name)
        }
    }
}

extension FleetRequest {
    fileprivate var place: RequestPlace {
        switch self {
        case .findCluster(let name, _), .inspectCluster(let name, _), .controlServer(let name, _, _, _): .cluster(name)
        case .listServers, .listChanges, .readRoster, .markNode, .drainNode, .approveFormatLevel: .node
        }
    }
}

extension HealingRequest {
    /// The resource for which the client needs a permission.
    package var place: RequestPlace {
        switch action {
        case .awaitReadiness, .listNames: .node
        case .setIntent(let server, _): .server(server)
        case .forgetCluster(let name, _), .forceShrink(let name, _): .cluster(name)
        }
    }

    /// The frame type of the most similar `ClientRequest`. This healing request needs the same permission as that frame
    /// type, and the node's log output records the healing request under that frame type's name.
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
