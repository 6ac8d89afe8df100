import FlotillaMachine
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaMachines

/// Tests the redelivery delays of messages that a consumer returns to the queue.
@Suite struct QueueRetryTests {
    /// Returns a queue in which session 7 holds message 1.
    private func rig(version: MachineVersion = 3, deliveriesMax: UInt32 = 20) throws -> QueueTests.Rig {
        var rig = try QueueTests.Rig { $0.deliveriesMax = deliveriesMax }
        rig.tell(.versionChanged(from: 0, to: version))
        rig.enqueue("a")
        rig.run(.subscribe(prefetch: 1), by: 7)
        return rig
    }

    @Test func `the backoff doubles up to five minutes, and restarts for a requeued dead letter`() throws {
        var rig = try rig(deliveriesMax: 80)
        for seconds in [1, 2, 4, 8, 16, 32, 64, 128, 256] + Array(repeating: 300, count: 70) {
            #expect(try rig.retry([1], by: 7) == .done(count: 1))
            rig.pass(.seconds(seconds) - .nanoseconds(1))
            #expect(rig.status?.delayed == 1)
            rig.pass(.nanoseconds(1))
            #expect(rig.status?.held == 1)
        }
        try rig.retry([1], by: 7)
        #expect(rig.status?.dead == 1 && rig.timer == nil)
        rig.run(.revive([1]))
        try rig.retry([1], by: 7)
        #expect(rig.timer == rig.time.advanced(by: .seconds(1)))
    }

    @Test func `prefetched deliveries are not delayed, and do not increase the backoff`() throws {
        var rig = try rig()
        rig.run(.leave(working: 0), by: 7)
        rig.run(.consume(prefetch: 1, working: 0), by: 8)
        rig.tell(.down(SessionID(8), .ended))
        rig.run(.subscribe(prefetch: 1), by: 9)
        #expect(rig.got(9) == ["1:ax3"])
        try rig.retry([1], by: 9)
        #expect(rig.timer == rig.time.advanced(by: .seconds(1)))
    }

    @Test func `later messages overtake a delayed message only during its delay`() throws {
        var rig = try rig()
        rig.enqueue("b", "c")
        #expect(try rig.retry([1], by: 8) == .done(count: 0))
        #expect(try rig.retry([1, 1, 2, 99], after: 50, by: 7) == .done(count: 1))
        #expect(rig.status?.bytes == 3)
        rig.pass(.milliseconds(50))
        rig.run(.settle([2]), by: 7)
        #expect(rig.got(7) == ["1:ax1", "2:bx1", "1:ax2"])
    }

    @Test func `a large batch of returned messages is sorted by due time and ID`() throws {
        var rig = try rig()
        for _ in 2...40 { rig.enqueue("m") }
        rig.run(.enqueueLater(ByteBuffer(), milliseconds: 1_500))
        rig.run(.subscribe(prefetch: 40), by: 7)
        rig.run(.giveBack([1]), by: 7)
        #expect(try rig.retry((1...40).reversed(), by: 7) == .done(count: 40))
        #expect(rig.queue.messages.deadlines.members().map(\.id) == Array(2...41) + [1])
    }

    @Test(arguments: [0, 1, 2] as [MachineVersion])
    func `versions before 3 ignore a backoff and reject a fixed delay`(version: MachineVersion) throws {
        var (new, old) = (try rig(version: version), try rig(version: version))
        #expect(try new.retry([1], by: 7) == old.run(.giveBack([1]), by: 7))
        #expect(new.got(7) == ["1:ax1", "1:ax2"])
        #expect(try pieces(of: new.queue.snapshot()) == pieces(of: old.queue.snapshot()))
        #expect(throws: WireError.self) { try new.retry([1], after: 1, by: 7) }
    }

    @Test func `retries have a fixed encoding, and malformed retries are rejected`() throws {
        let ids: [UInt8] = [1, 0, 0, 0, 9, 0, 0, 0, 0, 0, 0, 0]
        let delay: [UInt8] = [2, 0, 0, 0, 0, 0, 0, 0]
        #expect(Array(buffer: encoded(Queue.Command.retry([9]))) == [5] + ids + [1])
        #expect(Array(buffer: encoded(Queue.Command.retryLater([9], milliseconds: 2))) == [12] + ids + delay)
        #expect(try Queue.Command(wholePiece: ByteBuffer(bytes: [5] + ids + [0])) == .giveBack([9]))
        for bytes in [[], [12], [12] + ids] as [[UInt8]] {
            var reader = WireReader(ByteBuffer(bytes: bytes))
            #expect(throws: WireError.self) { try Queue.readCommand(from: &reader, at: 3) }
        }
    }

    @Test func `delays are rounded up and clamped`() {
        let delays: [Duration] = [.seconds(Int64.min), .zero, .nanoseconds(1), .seconds(2), .seconds(Int64.max) * 4]
        #expect(delays.map(Queue.milliseconds(of:)) == [0, 0, 1, 2_000, 315_360_000_000_000])
    }

    @Test(arguments: [5, 10, 3_000]) func `backoff prevents dead letters during an outage`(seconds: Int) throws {
        var rig = try rig()
        for _ in 2...100 { rig.enqueue("mail") }
        rig.run(.consume(prefetch: 4, working: 1), by: 7)
        for second in 0...2 * seconds {
            while let id = rig.queue.messages.held.first {
                if second < seconds { try rig.retry([id], by: 7) } else { rig.run(.settle([id]), by: 7) }
            }
            rig.pass(.seconds(1))
        }
        #expect(rig.status == Queue.Status(ready: 0, held: 0, dead: 0, consumers: 1, bytes: 0))
    }

    @Test(arguments: [5_000, UInt64.max])
    func `a new leader continues a delay from a snapshot`(milliseconds: UInt64) throws {
        var rig = try rig()
        try rig.retry([1], after: milliseconds, by: 7)
        let due = try #require(rig.timer)
        (rig.queue, rig.timer) = (try restored(pieces(of: rig.queue.snapshot())), nil)
        rig.lead()
        #expect(rig.timer == due && rig.got(7).count == 1)
        rig.pass(.seconds(5))
        #expect(rig.got(7).count == (milliseconds == .max ? 1 : 2))
    }
}
