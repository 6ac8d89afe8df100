import FlotillaMachine
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaMachines

/// Tests delayed messages, which a queue delivers only after their due time.
@Suite struct QueueDelayTests {
    private func rig() throws -> QueueTests.Rig {
        var rig = try QueueTests.Rig()
        rig.tell(.versionChanged(from: 0, to: 1))
        return rig
    }

    private func later(_ text: String, _ milliseconds: UInt64, key: String? = nil) -> Queue.Command {
        .enqueueLater(ByteBuffer(string: text), key: key.map { ByteBuffer(string: $0) }, milliseconds: milliseconds)
    }

    @Test func `each delayed message is delivered at its own due time`() throws {
        var rig = try rig()
        rig.run(.subscribe(prefetch: 9), by: 7)
        #expect(rig.run(later("late", 300)) == .enqueued(id: 1, isNew: true))
        rig.run(later("soon", 100, key: "k"))
        #expect(rig.run(later("soon", 0, key: "k")) == .enqueued(id: 2, isNew: false))
        rig.run(later("now", 0))
        #expect(rig.got(7) == ["3:nowx1"])
        #expect(rig.status == Queue.Status(ready: 0, held: 1, dead: 0, consumers: 1, bytes: 11, delayed: 2))
        rig.pass(.milliseconds(99))
        // Simulate an early timeout from a replaced timer, which must not deliver the message.
        rig.tell(.timeout("due"))
        #expect(rig.got(7).count == 1)
        rig.pass(.milliseconds(1))
        #expect(rig.got(7).last == "2:soonx1")
        rig.pass(.milliseconds(200))
        #expect(rig.got(7).last == "1:latex1" && rig.timer == nil)
    }

    @Test func `a new leader that is restored from a snapshot continues the delays`() throws {
        var rig = try rig()
        rig.run(later("a", 100))
        rig.run(later("b", 50))
        rig.queue = try restored(pieces(of: rig.queue.snapshot()))
        rig.timer = nil
        rig.lead()
        rig.pass(.milliseconds(50))
        #expect(rig.page(.ready(after: 0, limit: 9)) == [2])
        rig.pass(.milliseconds(50))
        #expect(rig.page(.ready(after: 0, limit: 9)) == [1, 2])
    }

    @Test func `a delayed message can be settled or rejected, and counts towards the limits`() throws {
        var rig = try rig()
        rig.run(.changeLimits(Queue.LimitChanges(messagesMax: 2)))
        rig.run(later("a", 100))
        rig.run(later("b", 200))
        #expect(rig.run(later("c", 300)) == .full)
        #expect(rig.run(.settle([1])) == .done(count: 1))
        #expect(rig.run(.reject([2])) == .done(count: 1))
        #expect(rig.timer == nil && rig.page(.dead(after: 0, limit: 9)) == [2])
        rig.pass(.seconds(1))
        #expect(rig.status == Queue.Status(ready: 0, held: 0, dead: 1, consumers: 0, bytes: 1))
    }

    @Test func `many due messages become ready in ordered batches, and the maximum delay never ends`() throws {
        var rig = try rig()
        rig.run(later("", .max))
        let many = Queue.changesAtOnce * 2 + 5
        for _ in 0..<many {
            rig.run(later("", 100))
            rig.enqueue("")
        }
        let before = rig.index
        rig.pass(.milliseconds(100))
        #expect(rig.index.rawValue - before.rawValue == 3, "one event for each part")
        #expect(rig.queue.messages.ready.members() == Array(2...UInt64(many * 2 + 1)))
        #expect(rig.queue.messages.delayed.members() == [1])
    }
}
