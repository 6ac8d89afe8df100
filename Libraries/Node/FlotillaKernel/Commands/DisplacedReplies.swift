import FlotillaWire

/// Clients whose commands another leader's entries have displaced. They wait until something is committed at the index.
///
/// A displaced command may still be applied: it may live on in another member's log, and a later leader may bring it
/// back, as long as nothing is committed at its index (Ongaro and Ousterhout 2014, figure 8).
struct DisplacedReplies {
    /// A client, with the index and the term of its command's entry.
    struct Waiter {
        var index: LogIndex
        var term: Term
        var waiter: PendingReplies.Waiter
    }

    /// In ascending order of their indexes.
    private var waiters: [Waiter] = []

    var isEmpty: Bool { waiters.isEmpty }

    /// Adds clients, in ascending order of their indexes.
    mutating func add(_ displaced: [Waiter]) {
        // A log that is truncated often can displace an index twice. The later client stands behind the earlier one.
        waiters = (waiters + displaced).sorted { $0.index < $1.index }
    }

    /// Removes and returns the clients whose index is committed.
    mutating func remove(through commit: LogIndex) -> [Waiter] {
        guard let first = waiters.first, first.index <= commit else { return [] }
        let count = waiters.prefix { $0.index <= commit }.count
        defer { waiters.removeFirst(count) }
        return Array(waiters.prefix(count))
    }

    mutating func drain() -> [Waiter] {
        defer { waiters.removeAll() }
        return waiters
    }
}
