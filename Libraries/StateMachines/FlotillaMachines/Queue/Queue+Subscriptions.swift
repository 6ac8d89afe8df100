import FlotillaMachine
import FlotillaWire
import NIOCore

/// Subscribes consumers, and sends them their messages.
extension Queue {
    private static let resendTimerPrefix = "resend "

    mutating func subscribe(
        _ session: SessionID?, prefetch: UInt32, working: UInt32?, _ effects: inout Effects
    ) -> Reply {
        guard let session else { return .noSession }
        consumers.subscribe(
            session, prefetch: min(prefetch, Settings.prefetchMax),
            working: working.map { min($0, Settings.prefetchMax) })
        effects.monitor(session)
        return .done(count: 1)
    }

    mutating func unsubscribe(_ session: SessionID?, working: UInt32?, _ effects: inout Effects) -> Reply {
        guard let session else { return .noSession }
        effects.demonitor(session)
        return .done(count: removeConsumer(session, working: working) ? 1 : 0)
    }

    /// Unsubscribes a session and requeues its messages. Messages that the consumer had only prefetched do not count
    /// towards the delivery limit.
    ///
    /// - Parameter working: The number of messages that the consumer is processing, or `nil` to use the number that it
    ///   declared when it subscribed.
    /// - Returns: Whether the session was a consumer.
    mutating func removeConsumer(_ session: SessionID, working: UInt32?) -> Bool {
        guard let consumer = consumers[session] else { return false }
        consumers.remove(consumer)
        let working = working ?? consumer.working ?? .max
        for (position, var held) in messages.held(by: session).enumerated() {
            if position >= working { held.entry.forgiveDelivery() }
            move(held.id, held.entry, to: stateOnReturn(of: held.entry))
        }
        return true
    }

    /// Delivers ready messages round robin to the consumers that are below their prefetch limit.
    mutating func deliverReady(at context: ApplyContext, _ effects: inout Effects) {
        var outgoing: [(session: SessionID, messages: [(id: UInt64, entry: Entry)])] = []
        var positions: [SessionID: Int] = [:]
        while !messages.ready.isEmpty, let consumer = consumers.next, let id = messages.ready.first,
            var entry = messages[id]
        {
            entry.deliver(as: .held(by: consumer.session), at: messages.clock)
            entry.assignedAt = consumer.working == nil ? .zero : context.index
            messages.set(id, entry)
            consumers.assign(bytes: entry.body.size, to: consumer)
            lastDeliveryAt = messages.clock
            if let position = outgoing.first?.session == consumer.session ? 0 : positions[consumer.session] {
                outgoing[position].messages.append((id, entry))
            } else {
                if !outgoing.isEmpty { positions[consumer.session] = outgoing.count }
                outgoing.append((consumer.session, [(id, entry)]))
            }
        }
        for (session, messages) in outgoing { send(messages, to: session, &effects) }
    }

    /// Resends all messages that a consumer holds, and returns their number. The earlier deliveries may have been lost
    /// with a connection or a leader.
    func redeliver(to session: SessionID, _ effects: inout Effects) -> Int {
        let held = messages.held(by: session)
        send(held, to: session, &effects)
        return held.count
    }

    /// Returns the consumer whose messages must be sent again when the timer `name` fires.
    static func session(ofResendTimer name: String) -> SessionID? {
        name.hasPrefix(resendTimerPrefix) ? UInt64(name.dropFirst(resendTimerPrefix.count)).map { SessionID($0) } : nil
    }

    private func send(_ list: [(id: UInt64, entry: Entry)], to session: SessionID, _ effects: inout Effects) {
        var batch = Batch()
        for (id, entry) in list where !batch.add(id, entry) {
            send(batch, to: session, &effects)
            batch = Batch()
            _ = batch.add(id, entry)
        }
        if !batch.isEmpty { send(batch, to: session, &effects) }
    }

    private func send(_ batch: Batch, to session: SessionID, _ effects: inout Effects) {
        guard messages.loggedCount > 0 else { return Self.send(batch.deliveries(), of: batch, to: session, &effects) }
        // Log reads finish in order, so a batch that needs no log entries must not bypass them.
        effects.readLog(batch.indexes) { commands, effects in
            Self.send(batch.deliveries(from: commands), of: batch, to: session, &effects)
        }
    }

    private static func send(_ list: [Delivery], of batch: Batch, to session: SessionID, _ effects: inout Effects) {
        // A body is missing if its message was deleted during the read, or if the node is still fetching a lost segment.
        if list.count < batch.count { effects.setTimer("\(resendTimerPrefix)\(session.rawValue)", after: .seconds(1)) }
        var message = Deliveries(list: list)
        message.since = batch.assignedAt
        effects.send(message, to: session)
    }
}
