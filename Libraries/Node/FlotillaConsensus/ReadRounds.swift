import FlotillaWire

/// A leader's linearizable reads that are waiting for a majority to confirm its leadership (Ongaro 2014, section 6.4).
/// Reads are confirmed in batches, and each exchange of confirmation messages is a *round*.
struct ReadRounds: Sendable {
    /// Where a read came from.
    enum Origin: Equatable, Sendable {
        /// A query on the leader itself.
        case local(token: UInt64)
        /// A query on a follower. `id` is the number of the follower's read index request.
        case follower(ServerUID, id: UInt64)
    }

    /// How long a round waits for the quickest voters before it asks the other voters too.
    static let quickReplyTime = Duration.milliseconds(2)
    /// One in this many rounds asks all voters, because another voter may have become quicker.
    static let comparisonInterval: UInt64 = 64

    struct Read: Sendable {
        var origin: Origin
        var index: LogIndex
    }

    /// The number of the current or most recent round. This member never reuses a number, even in another term, so a
    /// delayed reply cannot confirm a later round.
    private(set) var number: UInt64
    /// The reads that the current round confirms. All of them arrived before the round's first message was sent.
    private(set) var serving: [Read] = []
    /// The reads that arrived after the current round started, and must wait for the next round.
    private(set) var waiting: [Read] = []
    /// The members that have replied to the current round.
    private(set) var answered: [ServerUID] = []
    /// The time at which the leader last sent the current round's requests for leadership confirmation.
    private(set) var sentAt: Instant = .zero
    /// The members whose replies completed the previous round, or none if the leader must ask all voters.
    private(set) var quickest: [ServerUID] = []

    /// Whether a round of leadership confirmation is in progress.
    var isOut: Bool { !serving.isEmpty }

    /// Creates an empty queue of reads whose first round has the number `start + 1`.
    init(after start: UInt64) { number = start }

    mutating func add(_ origin: Origin, index: LogIndex) { waiting.append(Read(origin: origin, index: index)) }

    /// Starts a round for all waiting reads.
    ///
    /// - Parameter isAnsweredEnough: Whether the members in `answered` can also complete the new round.
    mutating func start(now: Instant, isAnsweredEnough: Bool) {
        precondition(!isOut && !waiting.isEmpty, "a read round without need")
        number &+= 1
        swap(&serving, &waiting)
        swap(&quickest, &answered)
        answered.removeAll(keepingCapacity: true)
        // Ask all voters after a pause, and on links that are too slow for any reply to be quick.
        if !isAnsweredEnough || now >= sentAt + Self.quickReplyTime || number % Self.comparisonInterval == 0 {
            quickest.removeAll(keepingCapacity: true)
        }
        sentAt = now
    }

    /// Makes the current round ask all voters.
    mutating func widen(now: Instant) {
        quickest.removeAll(keepingCapacity: true)
        sentAt = now
    }

    /// Returns whether the current round asks this voter, and has no reply from the voter yet.
    func awaits(_ server: ServerUID) -> Bool {
        isOut && !answered.contains(server) && (quickest.isEmpty || quickest.contains(server))
    }

    /// Records a member's reply to a round.
    ///
    /// - Returns: Whether the reply is the member's first reply to the current round.
    mutating func answer(from server: ServerUID, round: UInt64) -> Bool {
        guard isOut, round == number, !answered.contains(server) else { return false }
        answered.append(server)
        return true
    }

    /// Ends the current round and returns its reads.
    mutating func finish() -> [Read] {
        defer { serving = [] }
        return serving
    }

    /// Aborts all reads, because leadership is lost.
    mutating func failAll(term: Term, actions: inout Actions) {
        for read in serving + waiting {
            switch read.origin {
            case .local(let token): actions.append(.readAborted(token: token))
            case .follower(let server, let id):
                let reply = ReadIndexReply(term: term, id: id, index: nil)
                actions.append(.send(.readIndexReply(reply), to: server))
            }
        }
        serving = []
        waiting = []
    }
}

/// A follower's reads that wait for a read index from the leader.
struct ForwardedReads: Sendable {
    private var lastID: UInt64
    private var open: [(id: UInt64, token: UInt64)] = []

    /// Creates an empty list of forwarded reads whose first request has the number `start + 1`.
    ///
    /// `start` must differ each time the member starts, so that a reply to a request from before a crash cannot answer
    /// a later read.
    init(start: UInt64) { lastID = start }

    /// Adds a read and returns the number for its request to the leader.
    mutating func add(token: UInt64) -> UInt64 {
        lastID &+= 1
        open.append((id: lastID, token: token))
        return lastID
    }

    /// The numbers of the read index requests that the leader has not answered yet.
    var unanswered: [UInt64] { open.map(\.id) }

    /// Removes a forwarded read and returns its token, or `nil` if the read was already answered or aborted.
    mutating func remove(id: UInt64) -> UInt64? {
        guard let position = open.firstIndex(where: { $0.id == id }) else { return nil }
        return open.remove(at: position).token
    }

    /// Aborts all forwarded reads. Called when the leader or the term changes.
    mutating func failAll(actions: inout Actions) {
        for read in open { actions.append(.readAborted(token: read.token)) }
        open.removeAll(keepingCapacity: true)
    }
}
