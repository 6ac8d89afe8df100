import FlotillaConsensus
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine

@Suite struct DeadlineHeapTests {
    @Test func `expired deadlines are removed in order of their times`() {
        var heap = DeadlineHeap()
        for (slot, time) in [(1, 30), (2, 10), (3, 20)] as [(Int, UInt64)] {
            heap.insert(Instant(nanoseconds: time), slot: slot)
        }
        #expect(heap.earliest == Instant(nanoseconds: 10))
        var order: [Int] = []
        while let due = heap.popDue(Instant(nanoseconds: 25)) { order.append(due.slot) }
        #expect(order == [2, 3])
        #expect(heap.earliest == Instant(nanoseconds: 30))
    }
}
