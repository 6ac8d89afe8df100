import FlotillaMachine
import FlotillaWire

/// Delivers messages for a limited time, to workers that have no subscription.
extension Queue {
    mutating func take(_ count: Int, for milliseconds: UInt64, at time: LeaderTime) -> Reply {
        // The timer's event may not be in the log yet.
        endDeadlines(at: time, limit: count)
        var receipts: [Receipt] = []
        var bytes = 0
        var previous: (id: UInt64, group: Name)?
        while receipts.count < count, bytes < Settings.takeBytes, var next = nextToTake(after: previous) {
            next.entry.deliver(as: .taken(until: time.advanced(byMilliseconds: milliseconds)), at: time)
            messages.set(next.id, next.entry)
            lastDeliveryAt = time
            receipts.append(Receipt(id: next.id, count: next.entry.deliveries))
            bytes += next.entry.body.size
            previous = next.entry.group.map { (next.id, $0) }
        }
        return .taken(receipts, at: time)
    }

    /// Returns the next message of the previous message's group if it is not delayed, or else the first ready message.
    private func nextToTake(after previous: (id: UInt64, group: Name)?) -> (id: UInt64, entry: Entry)? {
        if let previous, let next = messages.first(of: previous.group, from: previous.id + 1),
            next.entry.state == .blocked
        {
            return next
        }
        return messages.ready.first.flatMap { id in messages[id].map { (id, $0) } }
    }

    mutating func hide(_ hiding: Hiding, at time: LeaderTime) -> Outcome {
        guard let entry = messages[hiding.receipt.id] else { return .gone }
        let due = Self.due(hiding.milliseconds, after: time)
        guard entry.isHidden(forDelivery: hiding.receipt.count, at: time) else {
            return hiding.isLateAllowed ? hideLate(hiding.receipt.id, entry, until: due) : .outdated
        }
        move(hiding.receipt.id, entry, to: due.map { .taken(until: $0) } ?? stateOnReturn(of: entry))
        return .done
    }

    private mutating func hideLate(_ id: UInt64, _ entry: Entry, until due: LeaderTime?) -> Outcome {
        switch entry.state {
        case .ready, .taken:
            if let due, due > entry.due ?? .zero { move(id, entry, to: .taken(until: due)) }
            return .done
        case .blocked, .delayed, .held, .dead: return .outdated
        }
    }

    mutating func remove(_ removal: Removal, at time: LeaderTime) -> Outcome {
        guard let entry = messages[removal.id] else { return .gone }
        if let count = removal.count, !entry.isHidden(forDelivery: count, at: time) { return .outdated }
        delete(removal.id, entry)
        return .done
    }
}

extension Queue.Entry {
    fileprivate func isHidden(forDelivery count: UInt32, at time: LeaderTime) -> Bool {
        if case .taken(let due) = state { deliveries == count && time < due } else { false }
    }
}
