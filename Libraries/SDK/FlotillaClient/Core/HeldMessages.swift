import DequeModule
import FlotillaMachines

/// The messages that a queue has sent to the client's session, and which of the client's consumers holds each.
struct HeldMessages {
    private enum Place: Equatable {
        /// Not given to a consumer yet.
        case unassigned
        case held(by: UInt64)
        /// The consumer gives the message back or rejects it, and the queue has not answered yet. If the answer is
        /// lost, the queue may send the message again, for any consumer.
        case releasing(by: UInt64)
        /// The consumer has stopped. The message must be given back to the queue.
        case returning
        /// Settled, rejected or given back. Remembered to recognise late copies of its deliveries.
        case released
    }

    private struct Message {
        /// The number of the delivery (`Queue.Delivery.count`).
        var count: UInt32
        var place: Place
    }

    /// How many released messages are remembered: more than can be in flight.
    private static let releasedMax = 65_536

    private var messages: [UInt64: Message] = [:]
    private var waiting = Deque<Queue.Delivery>()
    /// The messages to give back to the queue, with the numbers of their deliveries.
    private var returning: [UInt64: UInt32] = [:]
    private var released = Deque<UInt64>()
    /// How many messages consumers have got and not released.
    private(set) var inHand = 0
    /// Whether a message is there that no consumer has got yet.
    var hasNext: Bool { !waiting.isEmpty }

    /// Adds a delivery. After a disconnect the queue sends deliveries again, so one can come twice, even after the
    /// message was settled. The second copy is ignored.
    mutating func add(_ delivery: Queue.Delivery) {
        if let known = messages[delivery.id] {
            guard known.count < delivery.count else { return }
            if case .held = known.place {
                // The message was given back and delivered again, twice, and the delivery in between came to this
                // consumer.
                messages[delivery.id]?.count = delivery.count
                return
            }
            unlist(delivery.id, at: known.place)
        }
        messages[delivery.id] = Message(count: delivery.count, place: .unassigned)
        waiting.append(delivery)
    }

    /// Assigns the next message to a consumer.
    mutating func assignNext(for consumer: UInt64) -> Queue.Delivery? {
        guard let delivery = waiting.popFirst() else { return nil }
        messages[delivery.id]?.place = .held(by: consumer)
        inHand += 1
        return delivery
    }

    /// Marks the messages of a consumer that has stopped, to be given back to the queue.
    mutating func returnMessages(of consumer: UInt64) {
        for (id, message) in messages
        where message.place == .held(by: consumer) || message.place == .releasing(by: consumer) {
            messages[id]?.place = .returning
            returning[id] = message.count
        }
    }

    /// The messages to give back to the queue, with the numbers of their deliveries.
    func toReturn(atMost limit: Int) -> [UInt64: UInt32] {
        guard returning.count > limit else { return returning }
        return Dictionary(
            uniqueKeysWithValues: returning.sorted { $0.key < $1.key }.prefix(limit).map { ($0.key, $0.value) })
    }

    /// Whether a consumer has received the latest delivery of a message, and has not released it.
    func isAssigned(_ id: UInt64, to consumer: UInt64) -> Bool {
        let place = messages[id]?.place
        return place == .held(by: consumer) || place == .releasing(by: consumer)
    }

    /// Marks messages that a consumer gives back or rejects.
    ///
    /// - Returns: the messages without those that another consumer holds.
    mutating func beginRelease(of ids: [UInt64], by consumer: UInt64) -> [UInt64] {
        ids.filter { id in
            guard case .held(by: let holder) = messages[id]?.place else { return true }
            if holder == consumer { messages[id]?.place = .releasing(by: consumer) }
            return holder == consumer
        }
    }

    /// The numbers of the latest deliveries of these messages.
    func deliveries(of ids: [UInt64]) -> [UInt64: UInt32] {
        Dictionary(ids.compactMap { id in messages[id].map { (id, $0.count) } }) { first, _ in first }
    }

    /// Marks these deliveries as released. If the message has been delivered again in the meantime, the new delivery
    /// stays.
    mutating func release(_ deliveries: [UInt64: UInt32]) {
        for (id, count) in deliveries {
            guard let message = messages[id], message.count == count, message.place != .released else { continue }
            unlist(id, at: message.place)
            messages[id]?.place = .released
            released.append(id)
        }
        while released.count > Self.releasedMax, let id = released.popFirst() {
            if messages[id]?.place == .released { messages[id] = nil }
        }
    }

    /// Removes a message from the list or the number that belongs to its place.
    private mutating func unlist(_ id: UInt64, at place: Place) {
        switch place {
        case .unassigned: waiting.removeAll { $0.id == id }
        case .returning:
            returning[id] = nil
            inHand -= 1
        case .held, .releasing: inHand -= 1
        case .released: break
        }
    }
}
