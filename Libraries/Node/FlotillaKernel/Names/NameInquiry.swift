import FlotillaConsensus
import FlotillaWire

/// One `whoHas`: questions about names that were sent to some nodes, and their answers so far.
struct NameInquiry {
    /// Why a name is asked for.
    enum Purpose {
        /// A client looks for a cluster, and for this many nodes if there is none.
        case search(size: Int, RequestTicket)
        /// A server with an empty log has won its pre-vote.
        case gate(GateAttempt)
        /// An operator has deleted a server, which may have been the last of this cluster.
        case release(ClusterID)
        /// An operator wants these clusters out of the catalogue.
        case forget([ClusterID], isForced: Bool, RequestTicket)
        /// A client is about to upload an archived state to a server.
        case restore(HostedServer, RequestTicket)
        /// This node wants to know whether another one has a second cluster of the name.
        case duplicate(on: Peer)
    }

    struct Item {
        var question: PeerMessage.NameQuestion
        var purpose: Purpose
    }

    var items: [Item]
    /// The nodes that were asked, are still up and have not answered.
    var awaited: [Peer]
    /// When those count as silent.
    var deadline: Instant
    /// The nodes that have answered.
    var answered: Set<NodeID> = []
    /// The servers that hold the names, on this node and on those.
    var holders: [ClusterName: [ServerSummary]] = [:]
}

/// The inquiries of a node.
struct NameInquiries {
    /// How many searches of clients may wait at a time.
    static let searchesMax = 32_768

    /// How many do.
    var searches = 0
    /// Questions for all nodes. Those of one turn are sent together.
    var unsent: [NameInquiry.Item] = []
    /// The inquiries that wait for answers, by the correlation of their frames.
    var open: [UInt64: NameInquiry] = [:]
    /// The last number that an inquiry or an attempt to pass the gate has got.
    private var number: UInt64 = 0

    mutating func nextNumber() -> UInt64 {
        number += 1
        return number
    }
}
