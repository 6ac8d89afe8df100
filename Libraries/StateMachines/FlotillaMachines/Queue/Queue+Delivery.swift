import DequeModule
import FlotillaMachine
import FlotillaWire
import NIOCore

/// Delivers messages to consumers.
extension Queue {
    /// Delivers ready messages round robin to the consumers that are below their prefetch limit.
    mutating func deliverReady(at context: ApplyContext, _ effects: inout Effects) {
        var outgoing: [(session: SessionID, deliveries: [Delivery])] = []
        while let id = ready.first, let position = nextConsumer(at: context.machineVersion) {
            ready.removeFirst()
            let session = consumers[position].session
            entries[id]?.deliver(to: consumers[position], at: context.index)
            consumers[position].held.insert(inOrder: id)
            consumers[position].heldBytes += entries[id]?.body.count ?? 0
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

    /// Returns the position of the next consumer in round-robin order that can accept another message.
    private func nextConsumer(at version: MachineVersion) -> Int? {
        for step in consumers.indices {
            let position = (turn + step) % consumers.count
            if consumers[position].hasCapacity(at: version) { return position }
        }
        return nil
    }

    func delivery(_ id: UInt64) -> Delivery? {
        entries[id].map { Delivery(id: id, count: $0.deliveries, body: ByteBuffer(bytes: $0.body)) }
    }

    func send(_ deliveries: [Delivery], to session: SessionID, _ effects: inout Effects) {
        var rest = deliveries[...]
        while !rest.isEmpty {
            let part = Self.batch(of: rest) { $0.body.readableBytes }
            rest = rest.dropFirst(part.count)
            var message = Deliveries(list: Array(part))
            message.since = part.lazy.compactMap { entries[$0.id]?.since }.max() ?? .zero
            effects.send(message, to: session)
        }
    }

    /// Resends all messages that a consumer holds, and returns their number. Called when the consumer sends `resume`
    /// and when a new leader starts, because the earlier deliveries may have been lost.
    func redeliver(to session: SessionID, _ effects: inout Effects) -> Int {
        guard let position = position(of: session) else { return 0 }
        let deliveries = inOrderOfDelivery(consumers[position].held).compactMap { delivery($0) }
        send(deliveries, to: session, &effects)
        return deliveries.count
    }
}

extension Queue.Consumer {
    /// Returns whether the consumer's prefetch limits allow another message.
    fileprivate func hasCapacity(at version: MachineVersion) -> Bool {
        guard held.count < prefetch else { return false }
        guard version >= 2, let working else { return true }
        // Even above the byte limit, allow one more message than the consumer processes concurrently. That waiting
        // message tells the client that there is more work, so that the client can increase its concurrency.
        return held.count <= working || heldBytes < Queue.Settings.prefetchBytes
    }
}
