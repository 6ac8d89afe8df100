import FlotillaConsensus
import FlotillaKernel
import FlotillaStorage
import FlotillaWire

/// Checks the responses on which operators base irreversible steps. After a cluster is reported as deleted, it must
/// acknowledge no commands, unless an operator runs `server shrink` on a remaining member. After a node is reported as
/// empty, it must host no members, unless an operator makes it active again.
struct FinalAnswers {
    /// A request to delete a cluster.
    private struct Deletion {
        var cluster: ClusterID
        var members: [ServerUID]
    }

    /// The cluster deletion requests, by the member that received each request.
    private var deletions: [ServerUID: Deletion] = [:]
    /// The members of the clusters that were reported as deleted.
    private var deletedServers: Set<ServerUID> = []
    /// The nodes that have been reported to an operator as hosting no members.
    private var emptyNodes: Set<NodeID> = []

    /// Returns whether the member's cluster has been reported to an operator as deleted.
    func isDeleted(_ server: ServerUID) -> Bool { deletedServers.contains(server) }

    /// Records an operator's request to delete a cluster, shrink a cluster or reactivate a node.
    mutating func note(_ request: ClientRequest, to kernel: Kernel?) {
        switch request {
        case .deleteCluster(let uid, _):
            guard let server = kernel?.hostedServers.first(where: { $0.uid == uid }) else { return }
            deletions[uid] = Deletion(
                cluster: server.creation.clusterID, members: server.core.configuration.members.map(\.uid))
        case .controlServer(_, .shrink, _): deletedServers = []
        case .fleet(.markNode(let node, .active, _)): emptyNodes.remove(node)
        default: break
        }
    }

    /// Records and checks the response to an operator's request. A cluster may be reported as deleted only if its
    /// deletion is committed.
    ///
    /// - Parameter hasEnded: Returns whether the entry that deletes the member's cluster is committed.
    mutating func check(
        _ response: ClientResponse, to request: ClientRequest, hasEnded: (ServerUID, ClusterID) -> Bool
    ) throws(Violation) {
        switch (request, response) {
        case (.deleteCluster(let uid, _), .done):
            guard let deletion = deletions[uid] else { return }
            guard hasEnded(uid, deletion.cluster) else {
                throw Violation(.finalAnswer, "a cluster is reported as deleted, and its end is not committed")
            }
            deletedServers.formUnion(deletion.members)
        case (.fleet(.inspectCluster(_, let cluster?)), .fleet(.servers(let page))) where page.isDeleted:
            guard !hasEnded(.none, cluster) else { return }
            throw Violation(.finalAnswer, "a node remembers the end of a cluster, and that end is not committed")
        case (.fleet(.markNode(let node, .empty, _)), .fleet(.roster)): emptyNodes.insert(node)
        default: break
        }
    }

    /// Checks that a node that was reported as empty hosts no members other than the catalogue's. Called after each
    /// turn of the node's event loop.
    func check(_ kernel: Kernel, of computer: Computer) throws(Violation) {
        guard !emptyNodes.isEmpty, emptyNodes.contains(computer.lastNodeID),
            let server = kernel.hostedServers.first(where: { !$0.isCatalogue })
        else { return }
        throw Violation(.finalAnswer, "\(computer.name) has said that it has no members, and has \(server.creation.id)")
    }
}
