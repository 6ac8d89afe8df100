import DequeModule
import FlotillaConsensus
import FlotillaWire
import NIOCore

/// The waiting queries of one member. A linearizable query first waits for the leader to confirm a read index. Every
/// query then waits until this member has applied the index that the query requires.
package struct WaitingReads {
    /// A waiting read: the queries of one frame, one request to the member's auxiliary state, or one query from the
    /// node's own process.
    struct Ticket {
        var link: LinkID
        var body: ByteBuffer
        /// The time at which the read fails if it has not been answered.
        var deadline: Instant
        /// Whether only the leader may answer the read.
        var isForLeader = false
        /// Whether a majority has confirmed the read index, so that the read only waits for entries to be applied.
        var isConfirmed = false
        /// The entry that the member must have applied before it answers the read.
        var after: AppliedEntry?
        /// The correlation ID of a request to the member's auxiliary state, or `nil` for other reads. `body` contains
        /// the request.
        var aux: UInt64?
        /// The closure that reads the state machine for a query from the node's own process or for
        /// `respondOnceConfirmed`. If this closure is set, `body` is empty.
        var look: StateLook?
        /// Whether the response depends on the state machine. If not, the response is sent as soon as a majority has
        /// confirmed the leader.
        var needsMachine = true
        /// Whether the read only waits for a future entry, as the queries of watches do. These reads have a separate
        /// limit, so that they cannot crowd out linearizable queries or keep-alives.
        var isWatch = false
        /// How many times the query is being evaluated, including this time.
        var attempt = 1

        /// Whether the read may be parked, that is, held until the state machine has new events for it. Only a single
        /// query that has waited for an entry and has not been parked before qualifies.
        var mayPark: Bool { after != nil }
    }

    private let flow: Flow
    private let budget: AnswerBudget

    /// The reads that wait for a read index, indexed by the token that was passed to the Raft core.
    private var asked: [UInt64: Ticket] = [:]
    private var nextToken: UInt64 = 0
    /// The reads that wait until an index is applied, in ascending order of that index.
    private var ready: [(index: LogIndex, ticket: Ticket)] = []
    /// The watch queries that wait for new events, each with the applied index at which it was last checked, in
    /// ascending order of that index.
    private var parked = Deque<(index: LogIndex, ticket: Ticket)>()
    private var watchCount = 0

    init(flow: Flow, budget: AnswerBudget) { (self.flow, self.budget) = (flow, budget) }

    /// Whether no read waits for an index to be applied. Reads may still be parked or wait for a read index.
    var isEmpty: Bool { ready.isEmpty }
    /// The total number of waiting reads of all kinds.
    package var count: Int { asked.count + ready.count + parked.count }

    /// Returns whether `ticket` can be added without exceeding the limits on the number and memory of waiting reads.
    func hasCapacity(for ticket: Ticket) -> Bool {
        guard (ticket.isWatch ? watchCount : count - watchCount) < Limits.openCommandsPerConnection else {
            return false
        }
        // Exempt reads with a `look` closure, such as keep-alives, from the memory limit. They have no body, and must
        // not fail because other clients send too many queries.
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

    /// Adds a read that waits for a read index.
    ///
    /// - Returns: The token with which the Raft core will report the read index.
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

    /// Removes and returns all reads whose deadline has passed. The reads without a read index come first, in order of
    /// arrival.
    mutating func removeExpired(_ now: Instant) -> [Ticket] {
        let late = asked.filter { $0.value.deadline <= now }.keys.sorted()
        let tickets =
            late.compactMap { asked.removeValue(forKey: $0) } + ready.map(\.ticket).filter { $0.deadline <= now }
        ready.removeAll { $0.ticket.deadline <= now }
        return release(tickets) + removeExpiredParked(now)
    }

    /// Removes and returns all reads that are parked or wait for an index to be applied. Called when the member will
    /// apply no more entries.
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

    /// Releases the capacity that the removed reads had reserved, and returns the same reads.
    private mutating func release(_ tickets: [Ticket]) -> [Ticket] {
        for ticket in tickets { release(ticket) }
        return tickets
    }
}
