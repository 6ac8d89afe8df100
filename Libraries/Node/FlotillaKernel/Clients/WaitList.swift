import FlotillaConsensus
import FlotillaWire

/// A client's request that is answered later.
struct RequestTicket {
    var link: LinkID
    var correlation: UInt64
    /// When the client gets an error if there is no answer yet.
    var deadline: Instant
}

/// Requests that wait, each with what it waits for. Whoever takes a request from the list must answer it.
struct WaitList<Awaited> {
    typealias Waiter = (ticket: RequestTicket, awaited: Awaited)

    private var waiters: [Waiter] = []

    var isEmpty: Bool { waiters.isEmpty }
    var count: Int { waiters.count }
    var isFull: Bool { waiters.count >= Limits.openCommandsPerConnection }

    func contains(where condition: (Awaited) -> Bool) -> Bool { waiters.contains { condition($0.awaited) } }

    mutating func add(_ ticket: RequestTicket, for awaited: Awaited) { waiters.append((ticket, awaited)) }

    /// Adds a request to a list that is sorted by `key`, after those with the same key.
    mutating func insert(_ ticket: RequestTicket, for awaited: Awaited, sortedBy key: (Awaited) -> some Comparable) {
        let before = waiters.lastIndex { key($0.awaited) <= key(awaited) }
        waiters.insert((ticket, awaited), at: before.map { $0 + 1 } ?? 0)
    }

    mutating func update(_ change: (inout Awaited) -> Void) {
        for position in waiters.indices { change(&waiters[position].awaited) }
    }

    /// Takes requests in the order in which they were added.
    mutating func remove(where condition: (Waiter) -> Bool) -> [Waiter] {
        let taken = waiters.filter(condition)
        if !taken.isEmpty { waiters.removeAll(where: condition) }
        return taken
    }

    /// Takes the first requests, and does not look at the rest.
    mutating func removePrefix(while condition: (Awaited) -> Bool) -> [Waiter] {
        let taken = Array(waiters.prefix { condition($0.awaited) })
        waiters.removeFirst(taken.count)
        return taken
    }

    mutating func removeExpired(at now: Instant) -> [Waiter] { remove { $0.ticket.deadline <= now } }

    mutating func drain() -> [Waiter] { remove { _ in true } }
}
