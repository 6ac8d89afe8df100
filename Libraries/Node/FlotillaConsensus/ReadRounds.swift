import FlotillaWire

/// A leader's linearizable reads that wait until a majority confirms its leadership (Ongaro 2014, section 6.4).
struct ReadRounds: Sendable {
    /// Where a read came from.
    enum Origin: Equatable, Sendable {
        /// A query on this server.
        case local(token: UInt64)
        /// A query on a follower, with the follower's number for its request.
        case follower(ServerUID, id: UInt64)
    }

    struct Read: Sendable {
        var origin: Origin
        var index: LogIndex
    }

    /// The number of the current or last round. It is unique for this server over all terms, so a late reply can't
    /// confirm a later round.
    private(set) var number: UInt64
    /// The reads that the current round serves. All of them came before its first message was sent.
    private(set) var serving: [Read] = []
    /// The reads that came later and need the next round.
    private(set) var waiting: [Read] = []
    /// The servers that have answered the current round.
    private(set) var answered: [ServerUID] = []
    /// When the current round was last sent.
    var sentAt: Instant = .zero

    /// Whether a round is in flight.
    var isOut: Bool { !serving.isEmpty }

    /// - Parameter start: the number before that of the first round.
    init(after start: UInt64) { number = start }

    mutating func add(_ origin: Origin, index: LogIndex) { waiting.append(Read(origin: origin, index: index)) }

    /// Starts a round for all waiting reads.
    mutating func start(now: Instant) {
        precondition(!isOut && !waiting.isEmpty, "a read round without need")
        number &+= 1
        swap(&serving, &waiting)
        answered.removeAll(keepingCapacity: true)
        sentAt = now
    }

    /// Records an answer.
    ///
    /// - Returns: whether it is a first answer to the current round.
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

    /// - Parameter start: the number before that of the first request. It must differ between starts of the server: a
    ///   reply to a request from before a crash must not answer a later read.
    init(start: UInt64) { lastID = start }

    /// Adds a read and returns the number for its request to the leader.
    mutating func add(token: UInt64) -> UInt64 {
        lastID &+= 1
        open.append((id: lastID, token: token))
        return lastID
    }

    /// The numbers of the requests that are not answered.
    var unanswered: [UInt64] { open.map(\.id) }

    /// Removes a forwarded read and returns its token, or `nil` if the read was already answered or aborted.
    mutating func remove(id: UInt64) -> UInt64? {
        guard let position = open.firstIndex(where: { $0.id == id }) else { return nil }
        return open.remove(at: position).token
    }

    /// Aborts all reads, because the leader that was asked is lost.
    mutating func failAll(actions: inout Actions) {
        for read in open { actions.append(.readAborted(token: read.token)) }
        open.removeAll(keepingCapacity: true)
    }
}
