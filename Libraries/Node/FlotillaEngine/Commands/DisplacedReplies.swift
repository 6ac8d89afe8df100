import FlotillaWire

/// The clients whose commands were overwritten by another leader's entries. Each client waits until some entry is
/// committed at its command's index.
///
/// An overwritten command may still be applied. It may survive in another member's log, and a later leader may restore
/// it as long as nothing is committed at its index (Ongaro and Ousterhout 2014, figure 8).
struct DisplacedReplies {
    /// A client, with the index and the term of its command's entry.
    struct Waiter {
        var index: LogIndex
        var term: Term
        var waiter: PendingReplies.Waiter
    }

    /// The waiting clients, in ascending order of their commands' indexes.
    private var waiters: [Waiter] = []

    var isEmpty: Bool { waiters.isEmpty }

    /// Adds waiting clients, and keeps the list sorted by index.
    mutating func add(_ displaced: [Waiter]) {
        // Repeated truncations can overwrite the same index twice. The sort is stable, so the later client stays after
        // the earlier client.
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
