import DequeModule
import FlotillaMachine
import FlotillaWire

/// Subscribing and unsubscribing the consumers of a queue.
extension Queue {
    mutating func subscribe(
        _ session: SessionID?, prefetch: UInt32, working: UInt32?, _ effects: inout Effects
    ) -> Reply {
        guard let session else { return .noSession }
        let limited = min(max(prefetch, 1), Settings.prefetchMax)
        let working = working.map { min($0, Settings.prefetchMax) }
        if let position = position(of: session) {
            consumers[position].prefetch = limited
            consumers[position].working = working
        } else {
            consumers.append(Consumer(session: session, prefetch: limited, working: working))
        }
        effects.monitor(session)
        return .done(count: 1)
    }

    mutating func unsubscribe(_ session: SessionID?, working: UInt32?, _ effects: inout Effects) -> Reply {
        guard let session else { return .noSession }
        effects.demonitor(session)
        return .done(count: removeConsumer(session, working: working) ? 1 : 0)
    }

    func position(of session: SessionID) -> Int? { consumers.firstIndex { $0.session == session } }

    /// Unsubscribes a session and requeues its messages. Messages that the consumer had only prefetched do not count
    /// towards the delivery limit.
    ///
    /// - Parameter working: The number of messages that the consumer is processing, or `nil` to use the number that it
    ///   declared when it subscribed.
    /// - Returns: Whether the session was a consumer.
    mutating func removeConsumer(_ session: SessionID, working: UInt32?) -> Bool {
        guard let position = position(of: session) else { return false }
        let consumer = consumers.remove(at: position)
        if turn > position { turn -= 1 }
        if turn >= consumers.count { turn = 0 }
        if let working = working ?? consumer.working {
            for id in inOrderOfDelivery(consumer.held).dropFirst(Int(working)) { entries[id]?.forgiveDelivery() }
        }
        for id in consumer.held { requeue(id) }
        return true
    }

    /// Returns the message IDs in `held`, sorted by the time of their delivery to the consumer.
    func inOrderOfDelivery(_ held: Deque<UInt64>) -> [UInt64] {
        held.map { (entries[$0]?.since ?? .zero, $0) }.sorted { $0 < $1 }.map(\.1)
    }
}
