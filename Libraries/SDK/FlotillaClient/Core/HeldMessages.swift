import DequeModule
import FlotillaMachines

/// Tracks the messages that a queue has delivered to the client's session, and which of the client's consumers holds
/// each message.
struct HeldMessages {
    private enum Place: Equatable {
        /// The message has not been assigned to a consumer yet.
        case unassigned
        case held(by: UInt64)
        /// The consumer is giving back or rejecting the message, and the queue has not replied yet. If the reply is
        /// lost, the queue may redeliver the message, and any consumer may receive it.
        case releasing(by: UInt64)
        /// The message's consumer has stopped, so the message must be given back to the queue.
        case returning
        /// The message was settled, rejected or given back. It is remembered so that late duplicates of its deliveries
        /// are ignored.
        case released
    }

    private struct Message {
        /// The delivery count (`Queue.Delivery.count`) of the message's latest delivery.
        var count: UInt32
        var place: Place
    }

    /// The maximum number of released messages that are remembered. The value exceeds the number of messages that can
    /// be in flight.
    private static let releasedMax = 65_536

    private var messages: [UInt64: Message] = [:]
    private var waiting = Deque<Queue.Delivery>()
    /// The IDs of the messages to give back to the queue, each with its delivery count.
    private var returning: [UInt64: UInt32] = [:]
    private var released = Deque<UInt64>()
    /// The number of messages that have been assigned to consumers and not yet released.
    private(set) var inHand = 0
    /// Whether a message is waiting to be assigned to a consumer.
    var hasNext: Bool { !waiting.isEmpty }

    /// Adds a delivery, unless it is a duplicate. The queue resends deliveries after a disconnect, so a duplicate can
    /// arrive even after the message was settled.
    mutating func add(_ delivery: Queue.Delivery) {
        if let known = messages[delivery.id] {
            guard known.count < delivery.count else { return }
            if case .held = known.place {
                // The queue has redelivered a message that a consumer still holds. Update only the delivery count, so
                // that a second consumer does not receive the message.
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

    /// Marks all messages of a stopped consumer as due to be given back to the queue.
    mutating func returnMessages(of consumer: UInt64) {
        for (id, message) in messages
        where message.place == .held(by: consumer) || message.place == .releasing(by: consumer) {
            messages[id]?.place = .returning
            returning[id] = message.count
        }
    }

    /// Returns the IDs of up to `limit` messages to give back to the queue, each with its delivery count.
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

    /// Records that a consumer is giving back or rejecting messages.
    ///
    /// - Returns: `ids` without the messages that another consumer holds.
    mutating func beginRelease(of ids: [UInt64], by consumer: UInt64) -> [UInt64] {
        ids.filter { id in
            guard case .held(by: let holder) = messages[id]?.place else { return true }
            if holder == consumer { messages[id]?.place = .releasing(by: consumer) }
            return holder == consumer
        }
    }

    /// Returns the latest delivery count of each known message in `ids`.
    func deliveries(of ids: [UInt64]) -> [Queue.Receipt] {
        ids.compactMap { id in messages[id].map { Queue.Receipt(id: id, count: $0.count) } }
    }

    /// Marks messages as settled, rejected or given back.
    ///
    /// - Parameter deliveries: The ID of each message, with the delivery count that the message had when the command
    ///   was sent. A message whose count has changed was redelivered in the meantime, and is not marked.
    mutating func release(_ deliveries: [Queue.Receipt]) {
        for delivery in deliveries {
            guard let index = messages.index(forKey: delivery.id) else { continue }
            let message = messages.values[index]
            guard message.count == delivery.count, message.place != .released else { continue }
            messages.values[index].place = .released
            unlist(delivery.id, at: message.place)
            released.append(delivery.id)
        }
        while released.count > Self.releasedMax, let id = released.popFirst() {
            if let index = messages.index(forKey: id), messages.values[index].place == .released {
                messages.remove(at: index)
            }
        }
    }

    /// Removes a message from `waiting`, `returning` or the `inHand` count, according to its current state `place`.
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
