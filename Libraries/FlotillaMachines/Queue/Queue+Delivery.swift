import DequeModule
import FlotillaMachine
import FlotillaWire

/// Delivers messages to consumers.
extension Queue {
    /// Delivers ready messages to consumers that may hold more, round robin.
    mutating func deliverReady(at index: LogIndex, _ effects: inout Effects) {
        var outgoing: [(session: SessionID, deliveries: [Delivery])] = []
        while let id = ready.first, let position = nextConsumer() {
            ready.removeFirst()
            let session = consumers[position].session
            entries[id]?.deliver(to: consumers[position], at: index)
            consumers[position].held.insert(inOrder: id)
            turn = (position + 1) % consumers.count
            guard let delivery = delivery(id) else { continue }
            if let place = outgoing.firstIndex(where: { $0.session == session }) {
                outgoing[place].deliveries.append(delivery)
            } else {
                outgoing.append((session, [delivery]))
            }
        }
        for (session, deliveries) in outgoing { send(deliveries, to: session, &effects) }
    }

    /// The position of the next consumer that may hold more.
    private func nextConsumer() -> Int? {
        for step in consumers.indices {
            let position = (turn + step) % consumers.count
            if consumers[position].held.count < consumers[position].prefetch { return position }
        }
        return nil
    }

    func delivery(_ id: UInt64) -> Delivery? {
        entries[id].map { Delivery(id: id, count: $0.deliveries, body: $0.body) }
    }

    func send(_ deliveries: [Delivery], to session: SessionID, _ effects: inout Effects) {
        var rest = deliveries[...]
        while !rest.isEmpty {
            let part = Self.batch(of: rest)
            rest = rest.dropFirst(part.count)
            effects.send(Deliveries(list: Array(part)), to: session)
        }
    }
}
