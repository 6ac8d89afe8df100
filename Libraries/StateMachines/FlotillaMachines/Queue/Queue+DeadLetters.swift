import FlotillaMachine
import FlotillaWire

/// Dead letters: messages that were rejected or reached the delivery limit. They stay in the queue until they are
/// revived or dropped.
extension Queue {
    func hasReachedDeliveryLimit(_ entry: Entry) -> Bool { entry.countedDeliveries >= settings.deliveriesMax }

    /// Makes a message available for delivery again, or turns it into a dead letter if it has reached the delivery
    /// limit.
    mutating func requeue(_ id: UInt64) {
        entries[id]?.holder = nil
        if let entry = entries[id], hasReachedDeliveryLimit(entry) {
            dead.insert(inOrder: id)
        } else {
            ready.insert(inOrder: id)
        }
    }

    mutating func reject(_ id: UInt64, by session: SessionID?) -> Bool {
        guard mayChange(id, session), dead.place(of: id) == nil else { return false }
        release(id)
        unlist(id)
        dead.insert(inOrder: id)
        return true
    }

    mutating func revive(_ id: UInt64) -> Bool {
        guard dead.remove(id) else { return false }
        // Exempt the earlier deliveries from the limit instead of resetting the count, because consumers use the count
        // to distinguish deliveries.
        let deliveries = entries[id]?.deliveries ?? 0
        entries[id]?.forgiven = deliveries
        ready.insert(inOrder: id)
        return true
    }

    mutating func drop(_ id: UInt64) -> Bool {
        guard dead.remove(id) else { return false }
        remove(id)
        return true
    }
}
