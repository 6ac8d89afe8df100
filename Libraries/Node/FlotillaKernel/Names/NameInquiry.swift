import FlotillaConsensus
import FlotillaWire

/// The questions about cluster names in one `whoHas` message that was sent to several nodes, and the responses received
/// so far.
struct NameInquiry {
    /// The reason for asking about a cluster name, which determines how the result is used.
    enum Purpose {
        /// A client is looking for a cluster, and wants `size` nodes proposed if the cluster does not exist.
        case search(size: Int, RequestTicket)
        /// A member with an empty Raft log has won its pre-vote, and must verify that its cluster's name is unique.
        case gate(GateAttempt)
        /// An operator has deleted a member. If that member was the cluster's last, the name can be released in the
        /// catalogue.
        case release(ClusterID)
        /// An operator has asked to remove these clusters from the catalogue with `cluster forget`.
        case forget([ClusterID], isForced: Bool, RequestTicket)
        /// A staged member is about to delete the old cluster or to take the name.
        case restore(HostedServer, attempt: UInt64)
        /// This node is checking whether the peer hosts a different cluster with the same name as a local cluster.
        case duplicate(on: Peer)
    }

    struct Item {
        var question: PeerMessage.NameQuestion
        var purpose: Purpose
    }

    var items: [Item]
    /// The nodes that were asked, are still up and have not responded yet.
    var awaited: [Peer]
    /// The time at which the nodes in `awaited` are considered unreachable.
    var deadline: Instant
    /// The nodes that have answered.
    var answered: Set<NodeID> = []
    /// The members that use the requested names, on this node and on the nodes that have responded.
    var holders: [ClusterName: [ServerSummary]] = [:]
}

/// The queued and open inquiries about cluster names that this node has started.
struct NameInquiries {
    /// The maximum number of clients' cluster searches that can wait at the same time.
    static let searchesMax = 32_768

    /// The number of clients' cluster searches that are waiting.
    var searches = 0
    /// The questions to send to all nodes at the end of the turn, in one batch.
    var unsent: [NameInquiry.Item] = []
    /// The inquiries that wait for responses, indexed by the correlation ID of their frames.
    var open: [UInt64: NameInquiry] = [:]
    /// The last number that was assigned to an inquiry or a `GateAttempt`.
    private var number: UInt64 = 0

    mutating func nextNumber() -> UInt64 {
        number += 1
        return number
    }
}
