import FlotillaWire

extension ClientRequest {
    /// A description of the request that completes an error message such as "node n1 did not respond in time when it
    /// was asked …".
    var purpose: String {
        switch self {
        case .locate(let cluster, _, _): "where cluster \(cluster) is"
        case .startCluster(let request): "to start cluster \(request.name)"
        case .listClusters: "for its clusters"
        case .listNodes: "for the nodes that it knows"
        case .members: "for the members of a cluster"
        case .overview: "for its state"
        case .transferLeadership(_, let node, _): "to hand leadership over to node \(node)"
        case .triggerElection: "to start an election"
        case .takeSnapshot: "for a snapshot"
        case .changeMembers(_, .add(let node, _), _, _): "to add a member on node \(node)"
        case .changeMembers(_, .remove(let server), _, _): "to remove \(server)"
        case .changeMembers(_, .move(_, let node), _, _): "to move a member to node \(node)"
        case .openSession, .openSessionWithLease: "for a session"
        case .keepSessions, .endSessions: "to keep or to end sessions"
        case .auxCommand: "to run an auxiliary command"
        case .deleteCluster: "to delete a cluster"
        case .controlServer(let cluster, let action, _): "to \(action.verb) its member of cluster \(cluster)"
        case .meetNode(let node, _, _): "to connect to node \(node)"
        case .forgetNode(let node, _, _, _): "to forget node \(node)"
        case .listVersions: "for its supported versions"
        case .approveVersions: "to approve state machine versions"
        case .rebuildNode(let node): "to replace the members of node \(node)"
        case .awaitApplied(_, let entry, _): "when entry \(entry.index) is applied"
        case .readEntry(_, let index, _): "for entry \(index)"
        case .startServer(let request): "to start a member of cluster \(request.name)"
        case .archive: "for what an archive needs"
        case .fleet(let request): request.purpose
        }
    }

    /// Returns whether `error` is the node's definite response to this request, rather than a transport failure that
    /// calls for a retry.
    ///
    /// These codes usually indicate a connection problem. For `awaitApplied`, however, `outcomeUnknown` means that the
    /// entry can no longer be checked. For `changeMembers`, `unreachable` means that the leader cannot reach the new
    /// member's node.
    func isAnswered(by error: FlotillaError) -> Bool {
        switch self {
        case .awaitApplied: error.code == .outcomeUnknown
        case .changeMembers: error.code == .unreachable
        default: false
        }
    }
}

extension FleetRequest {
    fileprivate var purpose: String {
        switch self {
        case .findCluster(let name, _): "whether there is a cluster \(name)"
        case .listServers: "for its clusters"
        case .inspectCluster(let name, _): "for its members of cluster \(name)"
        case .listChanges: "which of its members have changed"
        case .readRoster: "for the roster"
        case .markNode(_, let mark, _): "to mark a node as \(mark)"
        case .drainNode(let isDrained): isDrained ? "to take no leaders" : "to take leaders again"
        case .controlServer(let name, _, let action, _): "to \(action.verb) its member of cluster \(name)"
        case .approveFormatLevel(let level): "to approve format level \(level)"
        }
    }
}

extension ServerControl {
    fileprivate var verb: String {
        switch self {
        case .start: "start"
        case .stop: "stop"
        case .restart, .retryApply: "restart"
        case .delete: "delete"
        case .shrink: "go on alone with"
        }
    }
}
