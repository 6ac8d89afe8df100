import FlotillaMachine
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaMachines

/// Tests the limit on the number of bytes that a queue sends to a consumer.
@Suite struct QueueFlowTests {
    /// A queue with twelve messages of 1 MiB.
    private func rig(version: MachineVersion) throws -> QueueTests.Rig {
        var rig = try QueueTests.Rig()
        rig.tell(.versionChanged(from: 0, to: version))
        for _ in 0..<12 { rig.run(.enqueue(ByteBuffer(repeating: 1, count: 1 << 20))) }
        return rig
    }

    private func count(_ rig: QueueTests.Rig) -> Int { rig.sent[SessionID(1)]?.count ?? 0 }

    @Test func `a consumer prefetches 4 MiB, and gets more after settling or raising its concurrency`() throws {
        var rig = try rig(version: 2)
        rig.run(.consume(prefetch: 64, working: 1), by: 1)
        #expect(count(rig) == 4)
        rig.queue = try restored(try pieces(of: rig.queue.snapshot()))
        rig.queue.version = 2
        rig.run(.settle([1]), by: 1)
        #expect(count(rig) == 5)
        rig.run(.consume(prefetch: 64, working: 8), by: 1)
        #expect(count(rig) == 10)
    }

    @Test func `the byte limit does not apply in version 1 or to a consumer without a concurrency`() throws {
        var (old, plain) = (try rig(version: 1), try rig(version: 2))
        old.run(.consume(prefetch: 64, working: 1), by: 1)
        plain.run(.subscribe(prefetch: 64), by: 1)
        #expect(count(old) == 12 && count(plain) == 12)
    }

    @Test func `resent deliveries carry the log index at which the consumer was assigned them`() throws {
        var rig = try rig(version: 2)
        rig.run(.consume(prefetch: 1, working: 1), by: 1)
        var effects = Effects()
        rig.queue.entered(.leader, effects: &effects)
        guard case .send(let message)? = effects.list.last else { throw WireError(.malformed, "nothing is sent") }
        #expect(try Queue.Deliveries(wholePiece: message.bytes).since == rig.index)
    }
}
