import FlotillaConsensus
import FlotillaKernel
import FlotillaStorage
import FlotillaWire

/// Checks the answers on which operators base irreversible steps. After "deleted", a cluster acknowledges nothing,
/// unless an operator shrinks what is left of it. After "has no members", a node has none and gets none, unless an
/// operator makes it active again.
struct FinalAnswers {
    /// A request to delete a cluster.
    private struct Deletion {
        var cluster: ClusterID
        var members: [ServerUID]
    }

    /// The deletion requests, by the server that was asked.
    private var deletions: [ServerUID: Deletion] = [:]
    /// The members of the clusters that were reported as deleted.
    private var deletedServers: Set<ServerUID> = []
    /// The nodes that have said that they have no members.
    private var emptyNodes: Set<NodeID> = []

    /// Whether an operator was told that the cluster of a server is deleted.
    func isDeleted(_ server: ServerUID) -> Bool { deletedServers.contains(server) }

    /// An operator sends a request to a node.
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

    /// An operator gets an answer.
    ///
    /// - Parameter hasEnded: whether the end of a server's cluster is committed.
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

    /// Checks a node after each of its turns.
    func check(_ kernel: Kernel, of computer: Computer) throws(Violation) {
        guard !emptyNodes.isEmpty, emptyNodes.contains(computer.lastNodeID),
            let server = kernel.hostedServers.first(where: { !$0.isCatalogue })
        else { return }
        throw Violation(.finalAnswer, "\(computer.name) has said that it has no members, and has \(server.creation.id)")
    }
}
