import DequeModule
import FlotillaWire
import NIOCore

/// A member to which the client can send commands or queries.
struct Target: Equatable {
    var uid: ServerUID
    /// The member's name, or `nil` if only its ID is known.
    var id: ServerID?
    var address: NodeAddress
}

/// The waiting frames for one kind of operation and one connection.
struct FrameQueue {
    /// The frames of operations that are being resent. These frames are sent before the frames in `waiting`.
    var retried = Deque<OutFrame>()
    var waiting = Deque<OutFrame>()

    var isEmpty: Bool { retried.isEmpty && waiting.isEmpty }

    /// The frame that is to be sent next.
    var first: OutFrame? { retried.first ?? waiting.first }

    mutating func popFirst() -> OutFrame? { retried.popFirst() ?? waiting.popFirst() }
}

/// A pending `waitForLeader` call, which completes once the cluster's leader is known.
struct LeaderWaiter {
    var deadline: NIODeadline
    var complete: (Result<Located, FlotillaError>) -> Void
}

/// A pending `waitForSession` call, which completes once a session is open.
struct SessionWaiter {
    var deadline: NIODeadline
    var complete: (Result<Void, FlotillaError>) -> Void
}

/// Identifies a `locate` request, which asks one node for a cluster's members and leader.
struct LocateQuestion: Hashable {
    var address: NodeAddress
    /// Whether the node may delay its response until it knows a leader.
    var waits: Bool
}

/// The client's state for one cluster: the known members and leader, the session, and the frames that are waiting to be
/// sent. Used only on the client's event loop.
final class ClusterRoute {
    let name: ClusterName
    /// The node whose member must run this route's local queries, or `nil` for any member. A route with a node carries
    /// only local queries.
    let node: NodeName?
    /// The lease to request for future sessions, or `nil` to use `ClientConfiguration.sessionLease`.
    var chosenLease: Duration?
    /// Whether the cluster is among `ClientCore.clustersWithAbandoned`.
    var hasAbandoned = false
    /// The frames that are waiting to be sent, indexed by connection (lane) and then by `OperationKind`.
    var lanes: [[FrameQueue]]
    /// Whether the cluster is among `ClientCore.clustersToFlush`.
    var isMarkedForFlush = false
    /// The last accepted response to a `locate` request, which lists the cluster's members.
    var located: Located?
    /// The earliest time at which `learnNewMembers` may next ask the leader for the cluster's members.
    var nextMemberCheck = NIODeadline.distantFuture
    /// The member that the client believes to be the leader. `term` is the highest term for which a node has reported a
    /// leader.
    var leader: Target?
    var term = Term.zero
    /// The number of `locate` responses with a term below `term` since a leader last responded to a command or query.
    var earlierAnswers = 0
    private static let earlierAnswersMax = 8
    /// The member that receives local queries: the member on the client's home node, or else the first member that
    /// responded to a `locate` request.
    var local: Target?
    /// The member at which a local query has last timed out.
    var timedOutMember: Target?
    /// A member that is known to be lagging. While this is set, local queries go to the leader.
    var laggingMember: Target?
    /// The log index of a recent result. A lagging member is used again once it has applied this index.
    var answeredIndex = LogIndex.zero
    var leaderWaiters: [LeaderWaiter] = []
    /// The timer for the next round of `locate` requests, or `nil` if the client is not searching for the cluster.
    var nextLocating: Scheduled<Void>?
    var isLocating: Bool { nextLocating != nil }
    /// Whether the rounds of `locate` requests use a longer pause, because no caller is waiting for the cluster.
    var locatesSlowly = false
    var locateBackOff: BackOff
    /// The `locate` requests that are in flight.
    var openQuestions: Set<LocateQuestion> = []
    /// The addresses of nodes that have said that they host no member.
    var addressesWithoutMember: Set<NodeAddress> = []
    /// The addresses of the nodes that responded to `locate` with `forbidden` since the last accepted response.
    var addressesRefusing: Set<NodeAddress> = []
    /// The addresses whose last response to `locate` did not confirm a member of the cluster ID that the client is
    /// using.
    var addressesDisowning: Set<NodeAddress> = []
    /// Whether, during the current search, a node has reported a member that knows no leader.
    var hasMemberWithoutLeader = false
    /// Whether the search for the cluster covers all discovered nodes, and not only the endpoints and the known
    /// members.
    var asksAllNodes = false
    /// The number of rejections, such as redirects to another leader, since the cluster last returned a result.
    var refusals = 0
    var refusalBackOff: BackOff
    /// Nothing is sent to the cluster before this time.
    var pausedUntil: NIODeadline?
    var session = SessionState()
    var sessionWaiters: [SessionWaiter] = []
    /// The inboxes of the session's message streams. Each inbox receives every message.
    var listeners: [SessionInbox] = []
    /// The start of the leader's current silence: the time of its last response, or of the first request after an idle
    /// period. `nil` while nothing is pending. Results of local queries do not count, because any member can return
    /// them.
    var silentSince: NIODeadline?
    /// The numbers of the submission queue's routes that lead to this cluster.
    var routeNumbers: [Int] = []

    init(name: ClusterName, node: NodeName? = nil, lanes: Int, backOff: BackOff, refusalBackOff: BackOff) {
        self.name = name
        self.node = node
        self.lanes = Array(
            repeating: Array(repeating: FrameQueue(), count: OperationKind.allCases.count), count: lanes)
        locateBackOff = backOff
        self.refusalBackOff = refusalBackOff
    }

    /// Whether the client must open a session even if no command is waiting to be sent.
    var wantsSession: Bool {
        session.current == nil && (!sessionWaiters.isEmpty || !listeners.isEmpty)
    }

    /// Whether a keep-alive, an operation or a caller is waiting for the leader.
    var wantsLeader: Bool { session.keepAliveIsDue || isLeaderAwaited }

    /// Whether the client needs the cluster only to keep a session alive that is not used at the moment.
    var isOnlyKeptAlive: Bool { !isLeaderAwaited && !wantsLocal && listeners.isEmpty }

    /// Whether a caller waits for something that needs the leader.
    private var isLeaderAwaited: Bool {
        !leaderWaiters.isEmpty || wantsSession
            || lanes.contains { $0[0..<OperationKind.localQuery.rawValue].contains { !$0.isEmpty } }
    }

    /// Whether local queries are waiting to be sent.
    var wantsLocal: Bool { lanes.contains { !$0[OperationKind.localQuery.rawValue].isEmpty } }

    /// The addresses of the known members.
    var memberAddresses: [NodeAddress] { located?.configuration.members.map(\.address) ?? [] }

    /// Updates the known members and leader from a node's response to a `locate` request.
    ///
    /// - Returns: Whether the response names a leader and was not discarded as outdated.
    func adopt(_ answer: Located, from address: NodeAddress, home: NodeName?) -> Bool {
        addressesWithoutMember.remove(address)
        if let located, located.cluster != answer.cluster {
            // The cluster was deleted and recreated under the same name, so discard the state of the old cluster.
            leader = nil
            local = nil
            term = .zero
        }
        if located?.cluster != answer.cluster { addressesDisowning = [] }
        // Use the responder for local queries only if it is still a member. A removed member also responds, but its
        // state never changes again.
        if let member = answer.configuration.member(answer.local), node == nil || node == member.id.node,
            local == nil || member.id.node == home
        {
            local = Target(uid: member.uid, id: member.id, address: address)
        }
        if answer.term < term {
            // Terms never decrease, so a response with an earlier term is normally outdated. Accept it anyway after
            // several such responses without a result from a leader, so that one wrongly reported high term cannot keep
            // the client from the real leader indefinitely.
            earlierAnswers += 1
            guard earlierAnswers > Self.earlierAnswersMax else { return false }
        }
        earlierAnswers = 0
        guard let uid = answer.leader, let member = answer.configuration.member(uid) else {
            // Keep the previous member list if the new list lacks the known leader. A lagging member may not know that
            // leader yet, and the client would lose the leader's address.
            if leader.map({ answer.configuration.member($0.uid) != nil }) ?? true { located = answer }
            return false
        }
        located = answer
        term = answer.term
        leader = Target(uid: uid, id: member.id, address: member.address)
        if let local, answer.configuration.member(local.uid) == nil { self.local = nil }
        return true
    }

    /// Notes that a leader has answered a command or query.
    func leaderHasAnswered(at now: NIODeadline) {
        silentSince = now
        earlierAnswers = 0
    }

    /// Discards the cached leader if it is `server`, which has reported that it is not the leader. Switches to `hint`,
    /// the leader that `server` named, if that member is known.
    func deposed(_ server: ServerUID, hint: ServerID?) {
        guard let leader, leader.uid == server else { return }
        self.leader = nil
        guard let hint, let member = located?.configuration.members.first(where: { $0.id == hint }),
            member.uid != server
        else { return }
        self.leader = Target(uid: member.uid, id: member.id, address: member.address)
    }

    /// The name of a member, if it is known.
    func name(of server: ServerUID) -> ServerID? {
        leader?.uid == server ? leader?.id : located?.configuration.member(server)?.id
    }
}
