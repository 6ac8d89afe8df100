import FlotillaConsensus
import FlotillaWire

/// The start of a cluster, as the node coordinates it that a client has asked.
struct ClusterStart {
    let request: PeerMessage.StartServer
    /// The client requests that are answered at the end.
    var tickets: [RequestTicket]
    let deadline: Instant
    /// The nodes whose member runs and has its record on disk.
    var started: Set<NodeID> = []
    /// The nodes that refuse to host their member, and why.
    var refusals: [NodeID: FlotillaError] = [:]
    /// When each member's node was last asked.
    var askedAt: [NodeID: Instant] = [:]
    /// When a majority of the members was started.
    var majoritySince: Instant?
    /// Whether the first election was triggered.
    var isElecting = false
    /// Whether the cluster had been started before this request.
    var isResumed = false
    /// The nodes that did not say whether they hold the name.
    var silent: [NodeName] = []

    var members: [Member] { request.initial.members }
    var hasMajority: Bool { started.count > members.count / 2 }
    /// Whether a member's node has answered.
    func hasAnswered(_ node: NodeID) -> Bool { started.contains(node) || refusals[node] != nil }
    /// Whether so many nodes refuse that no majority is possible.
    var isHopeless: Bool { members.count { mayHost($0.nodeID) } <= members.count / 2 }

    /// Whether a node has not refused for good to host its member. One that is `busy` is asked again.
    func mayHost(_ node: NodeID) -> Bool { refusals[node].map { $0.code == .busy } ?? true }

    /// Whether the members of this attempt may still elect a leader after the deadline.
    ///
    /// In a resumed start, most refusals prove nothing, because the cluster may have changed its members. However, a node
    /// that hosts a member of another attempt has never voted in this attempt, and neither has a stand-in.
    var mayElectLeader: Bool {
        guard isResumed else { return hasMajority }
        let refusal = Self.refusalForOtherAttempt(at: request.cluster)
        return members.count { !$0.nodeID.isStandIn && refusals[$0.nodeID] != refusal } > members.count / 2
    }

    /// The refusal of a node that hosts a member of another attempt to create the cluster. Nodes of different releases
    /// compare the message, so the text must not change.
    static func refusalForOtherAttempt(at cluster: ClusterID) -> FlotillaError {
        FlotillaError(.clusterExists, "cluster \(cluster) was started with other members")
    }
}

/// A request to start a cluster that waits a moment for nodes which have just been started themselves.
struct WaitingStart {
    var request: ClientRequest.StartCluster
    var ticket: RequestTicket
    /// When the start goes ahead with the nodes as they are.
    var limit: Instant
}

extension ClientRequest.StartCluster {
    /// Clients before release 0.3 send no mode.
    var effectiveMode: Mode { mode ?? (nodes.count == 1 ? .private : .named) }
}
