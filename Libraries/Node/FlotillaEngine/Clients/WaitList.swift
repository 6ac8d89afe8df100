import FlotillaConsensus
import FlotillaWire

/// Identifies a client request, so that the node can respond to the request later.
@usableFromInline
package struct RequestTicket {
    package let link: LinkID
    package let correlation: UInt64
    /// The time at which the request times out if it has no response yet.
    @usableFromInline package let deadline: Instant

    package init(link: LinkID, correlation: UInt64, deadline: Instant) {
        (self.link, self.correlation, self.deadline) = (link, correlation, deadline)
    }
}

/// A list of pending requests, each stored with the value that it is waiting for. The caller that removes a request
/// from the list must respond to the request.
///
/// Most lists are empty, and are checked often. The check for an empty list is therefore inlinable, so that it needs no
/// type metadata.
@usableFromInline
package struct WaitList<Awaited> {
    @usableFromInline package typealias Waiter = (ticket: RequestTicket, awaited: Awaited)

    @usableFromInline var waiters: [Waiter] = []

    package init() {}

    @inlinable package var isEmpty: Bool { waiters.isEmpty }
    package var count: Int { waiters.count }
    package var isFull: Bool { waiters.count >= Limits.openCommandsPerConnection }

    @inlinable
    package func contains(where condition: (Awaited) -> Bool) -> Bool { waiters.contains { condition($0.awaited) } }

    package mutating func add(_ ticket: RequestTicket, for awaited: Awaited) { waiters.append((ticket, awaited)) }

    /// Inserts a request into a list that is sorted by `key`, after all requests with an equal key.
    package mutating func insert(
        _ ticket: RequestTicket, for awaited: Awaited, sortedBy key: (Awaited) -> some Comparable
    ) {
        let before = waiters.lastIndex { key($0.awaited) <= key(awaited) }
        waiters.insert((ticket, awaited), at: before.map { $0 + 1 } ?? 0)
    }

    package mutating func update(_ change: (inout Awaited) -> Void) {
        for position in waiters.indices { change(&waiters[position].awaited) }
    }

    /// Removes and returns the requests that satisfy `condition`, in list order.
    @usableFromInline
    package mutating func remove(where condition: (Waiter) -> Bool) -> [Waiter] {
        let taken = waiters.filter(condition)
        if !taken.isEmpty { waiters.removeAll(where: condition) }
        return taken
    }

    /// Removes and returns requests from the front of the list while they satisfy `condition`. Later requests are not
    /// examined.
    package mutating func removePrefix(while condition: (Awaited) -> Bool) -> [Waiter] {
        let taken = Array(waiters.prefix { condition($0.awaited) })
        waiters.removeFirst(taken.count)
        return taken
    }

    @inlinable
    package mutating func removeExpired(at now: Instant) -> [Waiter] {
        isEmpty ? [] : remove { $0.ticket.deadline <= now }
    }

    @inlinable package mutating func drain() -> [Waiter] { exchange(&waiters, with: []) }
}
