import FlotillaConsensus
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine

@Suite struct PendingRepliesTests {
    private let link = LinkID(slot: 1, generation: 1)
    private let other = LinkID(slot: 2, generation: 1)

    @Test func `waiters are removed in index order, and skipped indexes have no waiter`() {
        var pending = PendingReplies()
        pending.append(5, link: link, correlation: 50, bytes: 1)
        pending.append(8, link: other, correlation: 80, bytes: 1)
        #expect(pending.mayWait(from: 1, through: 5) && !pending.mayWait(from: 9, through: 20))
        #expect(pending.remove(4) == nil)
        #expect(pending.remove(5)?.correlation == 50)
        #expect(pending.remove(6) == nil)
        #expect(pending.remove(8, if: link) == nil)
        #expect(pending.remove(8, if: other)?.correlation == 80)
        #expect(pending.isEmpty)
    }

    @Test func `draining from an index removes all waiters at or after that index`() {
        var pending = PendingReplies()
        for index in 10..<1_500 as Range<UInt64> {
            pending.append(LogIndex(index), link: link, correlation: index, bytes: 1)
        }
        #expect(pending.drain(from: 1_400).map(\.correlation) == Array(1_400..<1_500))
        #expect(pending.drain(from: 1_400).isEmpty)
        pending.append(1_400, link: other, correlation: 1, bytes: 1)
        #expect(pending.remove(1_399)?.correlation == 1_399)
        #expect(pending.remove(1_400)?.link == other)
    }

    @Test func `the ring buffer can be used again after it has released its memory`() {
        var pending = PendingReplies()
        for index in 1...20 as ClosedRange<UInt64> {
            pending.append(LogIndex(index), link: link, correlation: index, bytes: 1)
        }
        pending.releaseSpareMemory()
        #expect(pending.remove(7)?.correlation == 7, "somebody waits")
        #expect(pending.drain(from: .zero).count == 13)
        pending.releaseSpareMemory()
        #expect(pending.isEmpty && pending.remove(20) == nil && pending.drain(through: 30).isEmpty)
        pending.append(22, link: other, correlation: 22, bytes: 1)
        pending.append(31, link: other, correlation: 31, bytes: 1)
        #expect(pending.remove(22)?.correlation == 22)
        #expect(pending.remove(31)?.correlation == 31)
    }

    @Test func `waiters stay correct when the ring buffer wraps around many times`() {
        var pending = PendingReplies()
        var next: UInt64 = 1
        var taken: UInt64 = 1
        for round in 0..<200 as Range<UInt64> {
            for _ in 0..<(round % 37 + 1) {
                pending.append(LogIndex(next), link: link, correlation: next, bytes: 1)
                next += 1
            }
            while taken + 20 < next {
                #expect(pending.remove(LogIndex(taken))?.correlation == taken)
                taken += 1
            }
        }
        #expect(pending.count == Int(next - taken))
    }
}
