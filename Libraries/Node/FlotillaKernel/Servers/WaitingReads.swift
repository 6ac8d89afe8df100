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
    }

    /// How many bytes of queries may wait. They count for no other limit, and their sender decides how long they are and
    /// for which entry they wait.
    private static let bytesMax = 64 << 20

    /// Tickets without a read index yet, by the token that the consensus knows them by.
    private var asked: [UInt64: Ticket] = [:]
    private var nextToken: UInt64 = 0
    /// Tickets with a read index; ascending by index.
    private var ready: [(index: LogIndex, ticket: Ticket)] = []
    private var watches = Usage()
    private var others = Usage()

    /// The number of some tickets, and the length of their bodies.
    private struct Usage {
        var count: Int32 = 0
        var bytes: Int32 = 0

        mutating func add(_ ticket: Ticket, times: Int32) {
            count += times
            bytes += times * Int32(ticket.body.readableBytes)
        }
    }

    /// Whether no ticket waits for an index to be applied.
    var isEmpty: Bool { ready.isEmpty }
    /// How many tickets wait for anything.
    var count: Int { asked.count + ready.count }

    /// Whether one more ticket may wait.
    func hasRoom(for ticket: Ticket) -> Bool {
        let used = ticket.isWatch ? watches : others
        return used.count < Limits.openCommandsPerConnection
            && Int(used.bytes) + ticket.body.readableBytes <= Self.bytesMax
    }

    private mutating func tally(_ ticket: Ticket, times: Int32) {
        if ticket.isWatch { watches.add(ticket, times: times) } else { others.add(ticket, times: times) }
    }

    /// - Returns: the token under which the consensus confirms the read index.
    mutating func add(_ ticket: Ticket) -> UInt64 {
        nextToken += 1
        tally(ticket, times: 1)
        asked[nextToken] = ticket
        return nextToken
    }

    mutating func take(_ token: UInt64) -> Ticket? {
        let ticket = asked.removeValue(forKey: token)
        if let ticket { tally(ticket, times: -1) }
        return ticket
    }

    mutating func wait(_ ticket: Ticket, until index: LogIndex) {
        let position = ready.lastIndex { $0.index <= index }.map { $0 + 1 } ?? 0
        tally(ticket, times: 1)
        ready.insert((index, ticket), at: position)
    }

    mutating func takeReady(through applied: LogIndex) -> [Ticket] {
        let count = ready.prefix { $0.index <= applied }.count
        let tickets = ready.prefix(count).map(\.ticket)
        ready.removeFirst(count)
        return release(tickets)
    }

    /// Takes all tickets whose deadline has passed: those without a read index in the order in which they came, then
    /// the others.
    mutating func takeLate(_ now: Instant) -> [Ticket] {
        let late = asked.filter { $0.value.deadline <= now }.keys.sorted()
        let tickets =
            late.compactMap { asked.removeValue(forKey: $0) } + ready.map(\.ticket).filter { $0.deadline <= now }
        ready.removeAll { $0.ticket.deadline <= now }
        return release(tickets)
    }

    /// Takes all tickets that wait for an index to be applied. Called when the server will never apply it.
    mutating func takeAllReady() -> [Ticket] {
        let tickets = ready.map(\.ticket)
        ready.removeAll()
        return release(tickets)
    }

    /// Stops counting tickets that were taken out.
    private mutating func release(_ tickets: [Ticket]) -> [Ticket] {
        for ticket in tickets { tally(ticket, times: -1) }
        return tickets
    }
}
