import FlotillaMachine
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
    private var groups: [UInt64: String] = [:]
    /// The messages for which a client has sent a command that deletes them.
    private var finishing: Set<UInt64> = []
    /// The time until which each taken message is certainly hidden.
    private var hiddenUntil: [UInt64: LeaderTime] = [:]

    /// The IDs of the acknowledged messages that no client has tried to delete.
    var remaining: [UInt64] { bodies.keys.filter { !finishing.contains($0) }.sorted() }

    /// The IDs of the messages that the queue has acknowledged to their producer but has not delivered to any consumer.
    var undelivered: [UInt64] { bodies.keys.filter { !delivered.contains($0) }.sorted() }

    /// Records that the queue has accepted a message, and checks that the message ID is not already in use for a
    /// different body.
    func enqueued(_ id: UInt64, _ body: ByteBuffer, group: String? = nil) throws(Violation) {
        if let group { groups[id] = group }
        guard bodies.updateValue(body, forKey: id).map({ $0 != body }) ?? false else { return }
        throw Violation(.durability, "message \(id) of a queue has two bodies")
    }

    /// Records that a session has received a delivery. The same session may receive the same delivery again, but no
    /// other session may receive it.
    func got(_ delivery: Queue.Delivery, by session: UInt64) throws(Violation) {
        try enqueued(delivery.id, delivery.body)
        try checkOrder(of: [delivery.id])
        delivered.insert(delivery.id)
        let handout = Handout(id: delivery.id, count: delivery.count)
        guard let other = holders.updateValue(session, forKey: handout), other != session else { return }
        throw Violation(.client, "sessions \(other) and \(session) get the same delivery of message \(delivery.id)")
    }

    /// Records the deliveries of one take, and checks that neither they nor other messages of their groups were hidden.
    func took(_ ids: [UInt64], at time: LeaderTime, for duration: Duration) throws(Violation) {
        for other in remaining where hiddenUntil[other] ?? time > time {
            if ids.contains(other) { throw Violation(.hiddenMessage, "message \(other) is taken while it is hidden") }
            guard let group = groups[other], let id = ids.first(where: { groups[$0] == group }) else { continue }
            throw Violation(.groupOrder, "message \(id) is taken while message \(other) of its group is hidden")
        }
        try checkOrder(of: ids)
        delivered.formUnion(ids)
        for id in ids { hiddenUntil[id] = time.advanced(by: duration) }
    }

    /// Records until when a message is certainly hidden after a client has changed that time.
    func hid(_ id: UInt64, until time: LeaderTime?) { hiddenUntil[id] = time }

    func willDelete(_ ids: [UInt64]) { finishing.formUnion(ids) }

    /// Checks that no message of a delivery has overtaken an earlier message of its group.
    private func checkOrder(of ids: [UInt64]) throws(Violation) {
        for (position, id) in ids.enumerated() {
            guard let group = groups[id],
                let earlier = remaining.first(where: {
                    $0 < id && groups[$0] == group && !ids[..<position].contains($0)
                })
            else { continue }
            throw Violation(.groupOrder, "message \(id) is delivered before message \(earlier) of its group")
        }
    }

    /// Records that the queue has deleted a message that a consumer settled, and checks that the message was not
    /// settled before.
    func settle(_ id: UInt64) throws(Violation) {
        guard !settled.insert(id).inserted else { return }
        throw Violation(.client, "message \(id) of a queue is settled twice")
    }
}
