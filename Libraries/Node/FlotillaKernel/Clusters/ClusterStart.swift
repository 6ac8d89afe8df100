import FlotillaConsensus
import FlotillaWire

/// The state of a cluster's creation on the coordinator, which is the node that received the client's request.
struct ClusterStart {
    let request: PeerMessage.StartServer
    /// The client requests that receive a response when the start succeeds or fails.
    var tickets: [RequestTicket]
    let deadline: Instant
    /// The nodes that have started their member and made its creation record durable.
    var started: Set<NodeID> = []
    /// The error from each node that has rejected the request to host its member.
    var refusals: [NodeID: FlotillaError] = [:]
    /// When the start request was last sent to each member's node.
    var askedAt: [NodeID: Instant] = [:]
    /// The time at which a majority of the members had started, or `nil` if no majority has started yet.
    var majoritySince: Instant?
    /// Whether the first election was triggered.
    var isElecting = false
    /// Whether the cluster already existed on this node when the client's request arrived. The request then resumes an
    /// earlier attempt to create the same cluster.
    var isResumed = false
    /// The nodes that did not respond when asked whether they host a cluster with the same name.
    var silent: [NodeName] = []

    var members: [Member] { request.initial.members }
    var hasMajority: Bool { started.count > members.count / 2 }
    /// Returns whether `node` has either started its member or rejected the request.
    func hasAnswered(_ node: NodeID) -> Bool { started.contains(node) || refusals[node] != nil }
    /// Whether so many nodes have permanently rejected their members that no majority can start.
    var isHopeless: Bool { members.count { mayHost($0.nodeID) } <= members.count / 2 }

    /// Returns `false` if `node` has permanently rejected its member. A `busy` error is not permanent, and the request
    /// is retried.
    func mayHost(_ node: NodeID) -> Bool { refusals[node].map { $0.code == .busy } ?? true }

    /// Whether the members of this attempt to create the cluster may still elect a leader after the request's deadline.
    ///
    /// If the request resumes an earlier attempt (`isResumed`), a node's rejection usually does not prove that its
    /// member is absent, because the cluster's membership may have changed. However, two kinds of node have certainly
    /// not voted in this attempt: a node that hosts a member of another attempt, and a stand-in (a placeholder ID for a
    /// node that has never connected).
    var mayElectLeader: Bool {
        guard isResumed else { return hasMajority }
        let refusal = Self.refusalForOtherAttempt(at: request.cluster)
        return members.count { !$0.nodeID.isPlaceholder && refusals[$0.nodeID] != refusal } > members.count / 2
    }

    /// Returns the error that a node sends if it hosts a member of another attempt to create the cluster. Nodes of
    /// different releases compare the message, so the text must not change.
    static func refusalForOtherAttempt(at cluster: ClusterID) -> FlotillaError {
        FlotillaError(.clusterExists, "cluster \(cluster) was started with other members")
    }
}

/// A request to start a cluster that is delayed briefly, because some of its nodes have not connected yet or are about
/// to upgrade their format level.
struct WaitingStart {
    var request: ClientRequest.StartCluster
    var ticket: RequestTicket
    /// The time at which the start proceeds even if the nodes are not ready.
    var limit: Instant
}

extension ClientRequest.StartCluster {
    /// The requested start mode, or a default based on the number of nodes, because the mode is optional.
    var effectiveMode: Mode { mode ?? (nodes.count == 1 ? .private : .named) }
}
