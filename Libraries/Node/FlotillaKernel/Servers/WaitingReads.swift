import DequeModule
import FlotillaConsensus
import FlotillaWire
import NIOCore

/// Queries that wait: linearizable ones for the read index that the leader confirms, then all until that index is
/// applied here.
struct WaitingReads {
    /// The queries of one frame, one question to a member's auxiliary state, or one local query.
    struct Ticket {
        var link: LinkID
        var body: ByteBuffer
        /// When it is refused if there is no answer yet.
        var deadline: Instant
        /// Whether only the leader may answer.
        var isForLeader = false
        /// Whether a majority has confirmed the leader, so that only entries are waited for.
        var isConfirmed = false
        /// An entry that must be applied first.
        var after: AppliedEntry?
        /// The correlation of a question to a member's auxiliary state; `body` holds the question then.
        var aux: UInt64?
        /// Reads the machine, for a query from the node's own process or for `respondOnceConfirmed`. There is no body then.
        var look: StateLook?
        /// Whether the answer depends on the machine. If not, it is given as soon as the leader is confirmed.
        var needsMachine = true
        /// Whether it only waits for an entry, as the queries of watches do. These have a limit of their own, so that
        /// they never take the room of a consistent read or a keep-alive.
        var isWatch = false

        /// Whether it may wait for news: it is a single query that has waited for an entry, and was not parked yet.
        var mayPark: Bool { after != nil }
    }

    private let flow: Int
    private let budget: AnswerBudget

    /// Tickets without a read index yet, by the token that the consensus knows them by.
    private var asked: [UInt64: Ticket] = [:]
    private var nextToken: UInt64 = 0
    /// Tickets with a read index; ascending by index.
    private var ready: [(index: LogIndex, ticket: Ticket)] = []
    /// Tickets that wait for news, and the index at which each had none; ascending by index.
    private var parked = Deque<(index: LogIndex, ticket: Ticket)>()
    private var watchCount = 0

    init(flow: Int, budget: AnswerBudget) { (self.flow, self.budget) = (flow, budget) }

    /// Whether no ticket waits for an index to be applied.
    var isEmpty: Bool { ready.isEmpty }
    /// How many tickets wait for anything.
    var count: Int { asked.count + ready.count + parked.count }

    /// Whether one more ticket may wait.
    func hasCapacity(for ticket: Ticket) -> Bool {
        guard (ticket.isWatch ? watchCount : count - watchCount) < Limits.openCommandsPerConnection else {
            return false
        }
        // Keep-alives have no body, and must not fail because others ask too much.
        return ticket.look != nil
            || budget.admitsRequest(of: ticket.body.readableBytes, flow: flow, isWatch: ticket.isWatch)
    }

    private mutating func charge(_ ticket: Ticket) {
        if ticket.isWatch { watchCount += 1 }
        budget.chargeRequest(of: ticket.body.readableBytes, flow: flow, isWatch: ticket.isWatch)
    }

    private mutating func release(_ ticket: Ticket) {
        if ticket.isWatch { watchCount -= 1 }
        budget.releaseRequest(of: ticket.body.readableBytes, flow: flow, isWatch: ticket.isWatch)
    }

    /// - Returns: the token under which the consensus confirms the read index.
    mutating func add(_ ticket: Ticket) -> UInt64 {
        nextToken += 1
        charge(ticket)
        asked[nextToken] = ticket
        return nextToken
    }

    mutating func remove(_ token: UInt64) -> Ticket? {
        let ticket = asked.removeValue(forKey: token)
        if let ticket { release(ticket) }
        return ticket
    }

    mutating func wait(_ ticket: Ticket, until index: LogIndex) {
        let position = ready.lastIndex { $0.index <= index }.map { $0 + 1 } ?? 0
        charge(ticket)
        ready.insert((index, ticket), at: position)
    }

    mutating func removeReady(through applied: LogIndex) -> [Ticket] {
        let count = ready.prefix { $0.index <= applied }.count
        let tickets = ready.prefix(count).map(\.ticket)
        ready.removeFirst(count)
        return release(tickets)
    }

    /// Takes all tickets whose deadline has passed: those without a read index in the order in which they came, then
    /// the others.
    mutating func removeExpired(_ now: Instant) -> [Ticket] {
        let late = asked.filter { $0.value.deadline <= now }.keys.sorted()
        let tickets =
            late.compactMap { asked.removeValue(forKey: $0) } + ready.map(\.ticket).filter { $0.deadline <= now }
        ready.removeAll { $0.ticket.deadline <= now }
        return release(tickets) + removeExpiredParked(now)
    }

    /// Takes all tickets that wait for an index to be applied. Called when the server will never apply it.
    mutating func drainReady() -> [Ticket] {
        let tickets = ready.map(\.ticket)
        ready.removeAll()
        return release(tickets) + removeExpiredParked(Instant(nanoseconds: .max))
    }

    mutating func park(_ ticket: Ticket, checkedAt index: LogIndex) {
        charge(ticket)
        parked.append((index, ticket))
    }

    func hasParked(checkedBefore index: LogIndex) -> Bool { !parked.isEmpty && parked[0].index < index }

    mutating func removeParked(checkedBefore index: LogIndex) -> Ticket? {
        guard hasParked(checkedBefore: index) else { return nil }
        let ticket = parked.removeFirst().ticket
        release(ticket)
        return ticket
    }

    mutating func removeExpiredParked(_ now: Instant) -> [Ticket] {
        let tickets = parked.compactMap { $0.ticket.deadline <= now ? $0.ticket : nil }
        if !tickets.isEmpty { parked.removeAll { $0.ticket.deadline <= now } }
        return release(tickets)
    }

    /// Stops counting tickets that were taken out.
    private mutating func release(_ tickets: [Ticket]) -> [Ticket] {
        for ticket in tickets { release(ticket) }
        return tickets
    }
}
