import FlotillaMachines
import NIOCore

/// Records and checks what a queue has reported to its clients about its messages.
final class QueueTruth {
    private struct Handout: Hashable {
        var id: UInt64
        var count: UInt32
    }

    private var bodies: [UInt64: ByteBuffer] = [:]
    private var holders: [Handout: UInt64] = [:]
    private var delivered: Set<UInt64> = []
    private var settled: Set<UInt64> = []

    /// The IDs of the messages that the queue has acknowledged to their producer but has not delivered to any consumer.
    var undelivered: [UInt64] { bodies.keys.filter { !delivered.contains($0) }.sorted() }

    /// Records that the queue has accepted a message, and checks that the message ID is not already in use for a
    /// different body.
    func enqueued(_ id: UInt64, _ body: ByteBuffer) throws(Violation) {
        guard bodies.updateValue(body, forKey: id).map({ $0 != body }) ?? false else { return }
        throw Violation(.durability, "message \(id) of a queue has two bodies")
    }

    /// Records that a session has received a delivery. The same session may receive the same delivery again, but no
    /// other session may receive it.
    func got(_ delivery: Queue.Delivery, by session: UInt64) throws(Violation) {
        try enqueued(delivery.id, delivery.body)
        delivered.insert(delivery.id)
        let handout = Handout(id: delivery.id, count: delivery.count)
        guard let other = holders.updateValue(session, forKey: handout), other != session else { return }
        throw Violation(.client, "sessions \(other) and \(session) get the same delivery of message \(delivery.id)")
    }

    /// Records that the queue has deleted a message that a consumer settled, and checks that the message was not
    /// settled before.
    func settle(_ id: UInt64) throws(Violation) {
        guard !settled.insert(id).inserted else { return }
        throw Violation(.client, "message \(id) of a queue is settled twice")
    }
}
