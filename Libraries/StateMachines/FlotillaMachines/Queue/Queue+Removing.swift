import FlotillaMachine
import FlotillaWire

/// Deletes messages, and manages dead letters. A dead letter stays in the queue until it is revived or dropped.
extension Queue {
    /// Returns a message that `session` may settle or reject, which is any message that is neither a dead letter nor
    /// assigned to another worker.
    private func changeable(_ id: UInt64, by session: SessionID?) -> Entry? {
        guard let entry = messages[id] else { return nil }
        return switch entry.state {
        case .ready, .blocked, .delayed: entry
        case .held(let holder): holder == session ? entry : nil
        case .taken, .dead: nil
        }
    }

    mutating func settle(_ id: UInt64, by session: SessionID?) -> Bool {
        guard let entry = changeable(id, by: session) else { return false }
        delete(id, entry)
        return true
    }

    mutating func reject(_ id: UInt64, by session: SessionID?) -> Bool {
        guard let entry = changeable(id, by: session) else { return false }
        move(id, entry, to: .dead)
        return true
    }

    mutating func revive(_ id: UInt64) -> Bool {
        guard var entry = messages[id], entry.state == .dead else { return false }
        // Exempt the earlier deliveries from the limit instead of resetting the count, because consumers use the count
        // to distinguish deliveries.
        entry.forgiven = entry.deliveries
        move(id, entry, to: .ready(since: messages.clock))
        return true
    }

    mutating func drop(_ id: UInt64) -> Bool {
        guard let entry = messages[id], entry.state == .dead else { return false }
        delete(id, entry)
        return true
    }

    /// Deletes up to `changesAtOnce` messages with their deduplication keys.
    mutating func purge(_ states: States, through last: UInt64) -> Reply {
        var count = 0
        // In this order, no deletion lets the queue deliver a message that a later command of the same purge would
        // delete.
        let lists: [(States, KeyPath<Messages, IDSet>)] = [
            (.ready, \.blocked), (.ready, \.ready), (.delayed, \.delayed), (.held, \.held), (.dead, \.dead),
        ]
        for (state, list) in lists where states.contains(state) {
            for id in messages[keyPath: list].members(through: last, limit: Self.changesAtOnce - count) {
                if let entry = messages[id] { delete(id, entry) }
                keys.forget(id)
                count += 1
            }
        }
        return .purged(count: count, continuation: count < Self.changesAtOnce ? nil : last)
    }
}
