import FlotillaMachine
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaMachines

/// Tests the order of messages that have a group.
@Suite struct QueueGroupTests {
    @Test func `consumers get one message of a group at a time`() throws {
        var rig = try QueueTests.Rig.newest()
        rig.add("a1", "a2", group: "a")
        rig.add("b1", group: "b")
        rig.run(.subscribe(prefetch: 9), by: 7)
        #expect(rig.got(7) == ["1:a1x1", "3:b1x1"] && rig.sent[SessionID(7)]?.map(\.group) == ["a", "b"])
        #expect(rig.status?.ready == 1 && rig.page(.ready(after: 0, limit: 9)) == [2])
        rig.run(.subscribe(prefetch: 9), by: 8)
        rig.tell(.down(SessionID(7), .ended))
        rig.run(.settle([1]), by: 8)
        #expect(rig.got(8) == ["1:a1x2", "3:b1x2", "2:a2x1"])
    }

    @Test func `a retry holds back only its own group, and a dead letter releases the group`() throws {
        var rig = try QueueTests.Rig.newest { $0.deliveriesMax = 2 }
        rig.add("a1", "a2", group: "a")
        rig.add("b1", group: "b")
        rig.run(.subscribe(prefetch: 1), by: 7)
        try rig.retry([1], by: 7)
        rig.run(.settle([3]), by: 7)
        try rig.restart()
        rig.pass(.seconds(1))
        try rig.retry([1], by: 7)
        #expect(rig.got(7) == ["1:a1x1", "3:b1x1", "1:a1x2", "2:a2x1"] && rig.status?.dead == 1)
    }

    @Test func `a take returns as many of a group as fit, and the group waits while any of them is hidden`() throws {
        var rig = try QueueTests.Rig.newest()
        rig.add("a1", group: "a")
        rig.add("b1", group: "b")
        rig.add("a2", "a3", group: "a")
        #expect(rig.take(2) == ["1x1", "3x1"])
        rig.run(.hide([Queue.Hiding(Queue.Receipt(id: 1, count: 1), milliseconds: 0)]))
        #expect(rig.take() == ["2x1"])
        rig.run(.remove([Queue.Removal(id: 3)]))
        rig.add("a4", group: "a", delay: 500)
        rig.add("a5", group: "a")
        #expect(rig.take() == ["1x2", "4x1"])
    }

    @Test func `a revived message becomes the first of its group again`() throws {
        var rig = try QueueTests.Rig.newest()
        rig.add("a1", "a2", group: "a")
        rig.run(.reject([1]))
        rig.run(.revive([1]))
        rig.run(.subscribe(prefetch: 9), by: 7)
        #expect(rig.got(7) == ["1:a1x1"])
    }
}
