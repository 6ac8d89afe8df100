import FlotillaMachine
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaMachines

/// Tests messages that are taken for a limited time.
@Suite struct QueueTakeTests {
    private func hide(_ id: UInt64, _ count: UInt32, for milliseconds: UInt64) -> Queue.Command {
        .hide([Queue.Hiding(Queue.Receipt(id: id, count: count), milliseconds: milliseconds)])
    }

    @Test func `a taken message is hidden until its time ends, and is a dead letter at the delivery limit`() throws {
        var rig = try QueueTests.Rig.newest { $0.deliveriesMax = 2 }
        rig.enqueue("a", "b", "c")
        #expect(rig.take(2) == ["1x1", "2x1"])
        #expect(rig.status == Queue.Status(ready: 1, held: 2, dead: 0, consumers: 0, bytes: 3))
        #expect(rig.run(.settle([1])) == .done(count: 0) && rig.run(.reject([1])) == .done(count: 0))
        try rig.restart()
        rig.pass(.milliseconds(999))
        #expect(rig.take(for: 5_000) == ["3x1"])
        rig.pass(.milliseconds(1))
        #expect(rig.take() == ["1x2", "2x2"])
        rig.pass(.seconds(1))
        #expect(rig.page(.dead(after: 0, limit: 9)) == [1, 2] && rig.page(.held(after: 0, limit: 9)) == [3])
    }

    @Test func `a message that is taken for no time can be taken again before the timer fires`() throws {
        var rig = try QueueTests.Rig.newest { $0.deliveriesMax = .max }
        rig.enqueue("a")
        for count in 1...30 { #expect(rig.take(for: 0) == ["1x\(count)"]) }
    }

    @Test func `only the current delivery can change its time`() throws {
        var rig = try QueueTests.Rig.newest()
        rig.enqueue("a")
        rig.take()
        #expect(rig.run(hide(1, 1, for: 3_000)) == .outcomes([.done]))
        rig.pass(.seconds(2))
        #expect(rig.take().isEmpty)
        #expect(rig.run(hide(1, 1, for: 0)) == .outcomes([.done]) && rig.take() == ["1x2"])
        #expect(rig.run(hide(1, 1, for: 0)) == .outcomes([.outdated]) && rig.take().isEmpty)
        #expect(rig.run(hide(2, 1, for: 0)) == .outcomes([.gone]))
        rig.time = rig.time.advanced(by: .seconds(1))
        #expect(rig.run(hide(1, 2, for: 9)) == .outcomes([.outdated]), "the time has ended, although the timer is late")
    }

    @Test func `a late change that is allowed hides the message, and never shortens another delivery`() throws {
        func late(_ milliseconds: UInt64) -> Queue.Command {
            .hide([Queue.Hiding(Queue.Receipt(id: 1, count: 1), milliseconds: milliseconds, isLateAllowed: true)])
        }
        var rig = try QueueTests.Rig.newest { $0.deliveriesMax = 2 }
        rig.enqueue("a")
        rig.take()
        rig.pass(.seconds(1))
        #expect(rig.run(late(2_000)) == .outcomes([.done]) && rig.take().isEmpty)
        rig.pass(.seconds(2))
        #expect(rig.take(for: 5_000) == ["1x2"])
        for milliseconds: UInt64 in [0, 8_000, 1] { #expect(rig.run(late(milliseconds)) == .outcomes([.done])) }
        rig.pass(.seconds(7))
        #expect(rig.status?.held == 1)
        rig.pass(.seconds(1))
        #expect(rig.status?.dead == 1 && rig.run(late(1_000)) == .outcomes([.outdated]))
    }

    @Test func `a removal with a count needs a hidden delivery, and one without a count does not`() throws {
        var rig = try QueueTests.Rig.newest()
        rig.enqueue("a", "b", "c")
        rig.take(for: 1)
        rig.pass(.seconds(1))
        rig.take(2)
        rig.run(.subscribe(prefetch: 1), by: 7)
        let removals = [(1, 1), (1, 2), (1, 2), (2, nil), (3, 2), (3, nil)].map { Queue.Removal(id: $0, count: $1) }
        #expect(rig.run(.remove(removals)) == .outcomes([.outdated, .done, .gone, .done, .outdated, .done]))
        rig.enqueue("d")
        #expect(rig.got(7) == ["3:cx2", "4:dx1"] && rig.timer == nil)
    }

    @Test func `listings show due times, holders and the times of the enqueue and the first delivery`() throws {
        var rig = try QueueTests.Rig.newest()
        let start = rig.time
        rig.enqueue("taken", "held")
        rig.add("later", delay: 9_000)
        rig.pass(.seconds(1))
        rig.take(1)
        rig.run(.subscribe(prefetch: 1), by: 7)
        try rig.restart()
        let held = try #require(rig.messages(.held(after: 0, limit: 9)))
        #expect(
            held.map(\.dueAt) == [start.advanced(by: .seconds(2)), nil] && held.map(\.holder) == [nil, SessionID(7)])
        #expect(held.allSatisfy { $0.enqueuedAt == start && $0.firstDeliveredAt == rig.time })
        let delayed = try #require(rig.messages(.delayed(after: 0, limit: 9))?.first)
        #expect(delayed.dueAt == start.advanced(by: .seconds(9)) && delayed.firstDeliveredAt == nil)
    }

    @Test func `earlier versions reject the commands of version 4, and version 4 rejects excessive ones`() throws {
        func isAccepted(_ command: Queue.Command, at version: MachineVersion = 4) -> Bool {
            var reader = WireReader(encoded(command))
            return (try? Queue.readCommand(from: &reader, at: version)) == command
        }
        let commands: [Queue.Command] = [
            .add([]), .take(count: 256, milliseconds: 1), .hide([]), .remove([]), .purge(.ready),
            .changeOptions(Queue.OptionChanges()),
        ]
        for command in commands { #expect(isAccepted(command) && !isAccepted(command, at: 3)) }
        let (empty, large) = (ByteBuffer(), Queue.Submission(ByteBuffer(repeating: 0, count: 1_100_000)))
        let excessive: [Queue.Command] = [
            .take(count: 257, milliseconds: 1), .purge(Queue.States(rawValue: 16)), .add([large, large]),
            .add(Array(repeating: Queue.Submission(empty), count: 257)),
            .add([Queue.Submission(empty, group: String(repeating: "g", count: 256))]),
            .add([Queue.Submission(empty, attributes: ["": "a"])]),
        ]
        for command in excessive { #expect(!isAccepted(command)) }
    }
}
