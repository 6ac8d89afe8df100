import FlotillaMachine
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaMachines

/// Tests which deliveries count towards the limit that turns a message into a dead letter.
@Suite struct QueueDeliveryCountTests {
    /// Returns a queue with three messages and a delivery limit of 2.
    private func rig() throws -> QueueTests.Rig {
        var rig = try QueueTests.Rig { $0.deliveriesMax = 2 }
        rig.tell(.versionChanged(from: 0, to: 1))
        rig.enqueue("poison", "b", "c")
        return rig
    }

    private func dead(_ rig: QueueTests.Rig) -> [UInt64] { rig.page(.dead(after: 0, limit: 10)) }

    @Test func `when workers crash, only the message being processed becomes a dead letter`() throws {
        var rig = try rig()
        for session in 1...2 as ClosedRange<UInt64> {
            rig.run(.consume(prefetch: 3, working: 1), by: session)
            rig.tell(.down(SessionID(session), .ended))
        }
        #expect(dead(rig) == [1])
        #expect(rig.page(.ready(after: 0, limit: 10)) == [2, 3])
        rig.run(.consume(prefetch: 3, working: 1), by: 3)
        #expect(rig.got(3) == ["2:bx3", "3:cx3"], "each delivery has a number of its own")
    }

    @Test func `all deliveries count if a consumer does not declare how many messages it processes`() throws {
        var rig = try rig()
        for session in 1...2 as ClosedRange<UInt64> {
            rig.run(.subscribe(prefetch: 3), by: session)
            if session == 1 { rig.run(.unsubscribe, by: session) } else { rig.tell(.down(SessionID(session), .ended)) }
        }
        #expect(dead(rig) == [1, 2, 3])
    }

    @Test func `a consumer is assumed to process messages in order of delivery, not in order of ID`() throws {
        var rig = try rig()
        rig.run(.consume(prefetch: 1, working: 1), by: 1)
        rig.run(.consume(prefetch: 2, working: 1), by: 2)
        #expect(rig.got(2) == ["2:bx1", "3:cx1"])
        rig.run(.settle([3]), by: 2)
        rig.run(.leave(working: 0), by: 1)
        #expect(rig.got(2).last == "1:poisonx2")
        rig.tell(.down(SessionID(2), .ended))
        #expect(rig.queue.messages.all.mapValues { $0.deliveries - $0.forgiven } == [1: 0, 2: 1])
        // A new leader must resend a consumer's messages in their original order of delivery.
        rig.run(.consume(prefetch: 1, working: 1), by: 3)
        rig.run(.consume(prefetch: 2, working: 1), by: 4)
        rig.run(.leave(working: 0), by: 3)
        rig.sent = [:]
        rig.lead()
        #expect(rig.got(4) == ["2:bx2", "1:poisonx4"])
    }

    @Test func `prefetching never makes a message a dead letter, but returning it repeatedly does`() throws {
        var rig = try rig()
        for _ in 0..<20 {
            rig.run(.consume(prefetch: 3, working: 1), by: 1)
            #expect(rig.run(.leave(working: 0), by: 1) == .done(count: 1))
        }
        #expect(dead(rig) == [])
        rig.run(.consume(prefetch: 1, working: 1), by: 1)
        rig.run(.giveBack([1]), by: 1)
        rig.run(.giveBack([1]), by: 1)
        #expect(dead(rig) == [1])
        #expect(rig.run(.leave(working: 0)) == .noSession && rig.run(.consume(prefetch: 1, working: 1)) == .noSession)
    }
}
