import FlotillaMachine
import FlotillaWire

/// Messages that were rejected or delivered too often. They wait until they are revived or dropped.
extension Queue {
    func hasReachedDeliveryLimit(_ entry: Entry) -> Bool { entry.countedDeliveries >= settings.deliveriesMax }

    /// Makes a message ready again, or a dead letter if it was delivered too often.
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
        // The count goes on, so that consumers can tell this delivery from earlier ones.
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
