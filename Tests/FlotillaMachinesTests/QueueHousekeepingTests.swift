import FlotillaMachine
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaMachines

/// Tests purging, expiry, options and the ages in the metrics.
@Suite struct QueueHousekeepingTests {
    @Test func `a purge deletes the selected states, and forgets only their keys`() throws {
        var rig = try QueueTests.Rig.newest()
        for key in ["settled", "dead", "held", "taken", "ready"] { rig.add(key, key: key) }
        rig.add("delayed", key: "delayed", delay: 9_000)
        rig.run(.settle([1]))
        rig.run(.reject([2]))
        rig.run(.subscribe(prefetch: 1), by: 7)
        rig.take(1)
        #expect(rig.run(.purge(.delayed)) == .purged(count: 1, continuation: nil))
        #expect(rig.run(.purge([.ready, .delayed, .held])) == .purged(count: 3, continuation: nil))
        #expect(rig.status == Queue.Status(ready: 0, held: 0, dead: 1, consumers: 1, bytes: 4) && rig.timer == nil)
        for key in ["settled", "dead", "held", "taken", "ready", "delayed"] { rig.add(key, key: key) }
        #expect(rig.queue.lastID == 10 && rig.got(7) == ["3:heldx1", "7:heldx1"])
    }

    @Test func `a long purge takes several commands, delivers nothing, and spares later messages`() throws {
        var rig = try QueueTests.Rig.newest()
        rig.run(.subscribe(prefetch: 1), by: 7)
        for _ in 0..<Queue.changesAtOnce + 5 { rig.add("a", group: "g") }
        let last = rig.queue.lastID
        #expect(rig.run(.purge([.ready, .held])) == .purged(count: Queue.changesAtOnce, continuation: last))
        rig.add("new", group: "g")
        #expect(rig.run(.purge([.ready, .held], through: last)) == .purged(count: 5, continuation: nil))
        #expect(rig.got(7) == ["1:ax1", "\(last + 1):newx1"])
    }

    @Test func `messages expire only with a maximum age, which starts at the upgrade for older ones`() throws {
        var rig = try QueueTests.Rig()
        rig.enqueue("old")
        rig.pass(.seconds(1_000))
        rig.tell(.versionChanged(from: 0, to: 4))
        rig.pass(.seconds(5))
        rig.enqueue("new")
        #expect(rig.timer == nil)
        rig.run(.changeOptions(Queue.OptionChanges(maximumAgeMilliseconds: 10_000)))
        try rig.restart()
        for (seconds, ids) in [(4, [1, 2]), (2, [2]), (3, [2]), (2, [])] as [(Int, [UInt64])] {
            rig.pass(.seconds(seconds))
            #expect(rig.page(.ready(after: 0, limit: 9)) == ids)
        }
        #expect(rig.timer == nil && rig.queue.overview.contains(NamedValue("queue_expired_messages_total", 2)))
    }

    @Test func `a window keeps all keys for its time, and no longer`() throws {
        var rig = try QueueTests.Rig.newest()
        rig.run(.changeOptions(Queue.OptionChanges(deduplicationMilliseconds: 10_000)))
        for number in 0...Queue.Settings.keysKept + 5 { rig.add("", key: "key number \(number)") }
        try rig.restart()
        rig.pass(.milliseconds(9_999))
        #expect(rig.add("", key: "key number 0") == .added([Queue.Added(id: 1, isNew: false)]))
        var unlimited = rig
        rig.pass(.milliseconds(1))
        #expect(rig.add("", key: "key number 0") == .added([Queue.Added(id: rig.queue.lastID, isNew: true)]))
        rig.pass(.seconds(2))
        #expect(rig.queue.keys.count == 1)
        unlimited.run(.changeOptions(Queue.OptionChanges(deduplicationMilliseconds: 0)))
        unlimited.pass(.zero)
        #expect(unlimited.queue.keys.count == Queue.Settings.keysKept && unlimited.timer == nil)
    }

    @Test func `labels are set and removed within their limits, optionally at one revision`() throws {
        var rig = try QueueTests.Rig.newest()
        func change(_ labels: [String: String?], at revision: UInt64? = nil) -> Queue.Reply {
            rig.run(.changeOptions(Queue.OptionChanges(labels: labels, ifRevision: revision)))
        }
        #expect(change(["a": "1", "b": "2"], at: 0) == .done(count: 1) && change(["a": "3"], at: 0) == .done(count: 0))
        #expect(
            change(["b": nil]) == .done(count: 1) && change(["c": String(repeating: "x", count: 64 << 10)]) == .full)
        try rig.restart()
        #expect(rig.queue.options.labels == ["a": "1"] && rig.queue.options.revision == 2)
    }

    @Test func `the age of a message counts from when it became ready`() throws {
        var rig = try QueueTests.Rig.newest()
        func seconds() -> [UInt64] { rig.queue.ages(at: rig.time).map { $0.value / 1_000_000_000 } }
        rig.add("later", delay: 60_000)
        rig.pass(.seconds(50))
        #expect(seconds() == [0, 0])
        rig.enqueue("now")
        rig.pass(.seconds(10))
        rig.pass(.seconds(5))
        #expect(seconds() == [15, 15])
        rig.take(1, for: 9_000)
        rig.pass(.seconds(2))
        try rig.restart()
        #expect(seconds() == [17, 2])
    }

    @Test func `only a queue without stored limits has the lower limits`() throws {
        let name = try ClusterName("q")
        let stored = try Queue(configuration: MachineConfiguration(cluster: name, settings: encoded(Queue.Settings())))
        let unstored = try Queue(configuration: MachineConfiguration(cluster: name))
        #expect([stored, unstored].map(\.settings.bytesMax) == [16 << 30, 256 << 20])
        #expect([stored, unstored].map(\.settings.messagesMax) == [10_000_000, 1_000_000])
    }
}
