import DequeModule
import FlotillaWire
import NIOCore

/// A server that operations can be sent to.
struct Target: Equatable {
    var uid: ServerUID
    /// Its name; `nil` if only its identity is known.
    var id: ServerID?
    var address: NodeAddress
}

/// The waiting frames for one kind of operation and one connection.
struct FrameQueue {
    /// Operations that are sent again. They go before new ones.
    var retried = Deque<OutFrame>()
    var waiting = Deque<OutFrame>()

    var isEmpty: Bool { retried.isEmpty && waiting.isEmpty }

    /// The frame that is to be sent next.
    var first: OutFrame? { retried.first ?? waiting.first }

    mutating func popFirst() -> OutFrame? { retried.popFirst() ?? waiting.popFirst() }
}

/// Called back once a leader is known.
struct LeaderWaiter {
    var deadline: NIODeadline
    var complete: (Result<Located, FlotillaError>) -> Void
}

/// Called back once a session is open.
struct SessionWaiter {
    var deadline: NIODeadline
    var complete: (Result<Void, FlotillaError>) -> Void
}

/// A question to a node: where is the cluster?
struct LocateQuestion: Hashable {
    var address: NodeAddress
    /// Whether the node may wait until it knows a leader.
    var waits: Bool
}

/// What the client knows about a cluster, and what waits to be sent there. Only used on the client's event loop.
final class ClusterRoute {
    let name: ClusterName
    /// The node whose member answers local queries; `nil` for any. Such a route has nothing but these.
    let node: NodeName?
    /// The lease for the next sessions; `nil` for that of the client's configuration.
    var chosenLease: Duration?
    /// Whether the cluster is among `ClientCore.clustersWithAbandoned`.
    var hasAbandoned = false
    /// The waiting frames, by connection lane and kind of operation.
    var lanes: [[FrameQueue]]
    /// Whether the cluster is among `ClientCore.clustersToFlush`.
    var isMarkedForFlush = false
    /// The last answer about where the cluster is.
    var located: Located?
    /// When the client next checks whether it knows enough members.
    var nextMemberCheck = NIODeadline.distantFuture
    /// The leader, and the highest term for which a node has named one.
    var leader: Target?
    var term = Term.zero
    /// How many answers with an earlier term have come since a leader last answered a command or query.
    var earlierAnswers = 0
    private static let earlierAnswersMax = 8
    /// The server that local queries go to: the one on the client's own node, or else the first that has answered.
    var local: Target?
    /// The member at which a local query has last timed out.
    var timedOutMember: Target?
    /// Set while that member is known to be behind.
    var laggingMember: Target?
    /// The index of a recent answer.
    var answeredIndex = LogIndex.zero
    var leaderWaiters: [LeaderWaiter] = []
    /// The next round of questions where the cluster is; `nil` if the client is not looking for it.
    var nextLocating: Scheduled<Void>?
    var isLocating: Bool { nextLocating != nil }
    /// Whether the next round comes after a longer pause, since nobody waits for the cluster.
    var locatesSlowly = false
    var locateBackOff: BackOff
    /// The questions that are not answered yet.
    var openQuestions: Set<LocateQuestion> = []
    /// The addresses of nodes that have said that they host no member.
    var addressesWithoutMember: Set<NodeAddress> = []
    /// The addresses of nodes that forbid the client to know where the cluster is, since one has last told it.
    var addressesRefusing: Set<NodeAddress> = []
    /// The addresses that have not answered for the known cluster when they were last asked.
    var addressesDisowning: Set<NodeAddress> = []
    /// Whether a node has said that it has a member which knows no leader, since the search began.
    var hasMemberWithoutLeader = false
    /// Whether the client also asks nodes that it only knows from other nodes.
    var asksAllNodes = false
    /// How often commands were rejected since one was answered.
    var refusals = 0
    var refusalBackOff: BackOff
    /// Nothing is sent to the cluster before this time.
    var pausedUntil: NIODeadline?
    var session = SessionState()
    var sessionWaiters: [SessionWaiter] = []
    /// Each gets all messages to the session.
    var listeners: [SessionInbox] = []
    /// When a leader last answered, or when something was sent to it after a quiet time; `nil` while nothing is open.
    /// Answers to local queries don't count: any member gives them.
    var silentSince: NIODeadline?
    /// The numbers of the routes by which operations come to this cluster.
    var routeNumbers: [Int] = []

    init(name: ClusterName, node: NodeName? = nil, lanes: Int, backOff: BackOff, refusalBackOff: BackOff) {
        self.name = name
        self.node = node
        self.lanes = Array(
            repeating: Array(repeating: FrameQueue(), count: OperationKind.allCases.count), count: lanes)
        locateBackOff = backOff
        self.refusalBackOff = refusalBackOff
    }

    /// Whether a session must be opened although no command waits.
    var wantsSession: Bool {
        session.current == nil && (!sessionWaiters.isEmpty || !listeners.isEmpty)
    }

    /// Whether something waits that needs the leader.
    var wantsLeader: Bool { session.keepAliveIsDue || isLeaderAwaited }

    /// Whether the client needs the cluster only to keep a session alive that is not used at the moment.
    var isOnlyKeptAlive: Bool { !isLeaderAwaited && !wantsLocal && listeners.isEmpty }

    /// Whether a caller waits for something that needs the leader.
    private var isLeaderAwaited: Bool {
        !leaderWaiters.isEmpty || wantsSession
            || lanes.contains { $0[0..<OperationKind.localQuery.rawValue].contains { !$0.isEmpty } }
    }

    /// Whether local queries wait.
    var wantsLocal: Bool { lanes.contains { !$0[OperationKind.localQuery.rawValue].isEmpty } }

    /// The addresses of the known members.
    var memberAddresses: [NodeAddress] { located?.configuration.members.map(\.address) ?? [] }

    /// Stores what a node has answered about the cluster.
    ///
    /// - Returns: whether the answer names a leader, and that is not older than the known one.
    func adopt(_ answer: Located, from address: NodeAddress, home: NodeName?) -> Bool {
        addressesWithoutMember.remove(address)
        if let located, located.cluster != answer.cluster {
            // The cluster was deleted and started again under its name. Nothing known about the old one is true for the
            // new one.
            leader = nil
            local = nil
            term = .zero
        }
        if located?.cluster != answer.cluster { addressesDisowning = [] }
        // A server that was removed is no member. It answers too, but its state never changes again.
        if let member = answer.configuration.member(answer.local), node == nil || node == member.id.node,
            local == nil || member.id.node == home
        {
            local = Target(uid: member.uid, id: member.id, address: address)
        }
        if answer.term < term {
            // Terms never fall, so an earlier term is normally out of date. But if the cluster answers nothing for a
            // while, the node that named the highest term was wrong. It must not keep the client away from the real
            // leader for ever.
            earlierAnswers += 1
            guard earlierAnswers > Self.earlierAnswersMax else { return false }
        }
        earlierAnswers = 0
        guard let uid = answer.leader, let member = answer.configuration.member(uid) else {
            // A member that lags behind may not know yet that the leader is a member. Its answer would hide the leader's
            // address.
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

    /// Notes that a server does not lead. `hint` is the leader that it has named.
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
