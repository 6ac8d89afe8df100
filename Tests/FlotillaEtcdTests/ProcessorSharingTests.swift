import NIOCore
import Synchronization
import Testing

@testable import FlotillaEtcd

@Suite struct ProcessorSharingTests {
    private final class Store: Sendable {
        let yields = Atomic(0)
    }

    @Test func `a busy store yields only while another store is in use`() {
        let (busy, quiet) = (Store(), Store())
        let sharing = ProcessorSharing { busy.yields.add(1, ordering: .relaxed) }
        func yields(at milliseconds: UInt64) -> Int {
            let now = NIODeadline.uptimeNanoseconds(milliseconds * 1_000_000)
            sharing.recordRequest(to: busy, at: now)
            sharing.endBatch(of: busy, at: now)
            return busy.yields.exchange(0, ordering: .relaxed)
        }
        #expect(yields(at: 1) == 0)
        sharing.recordRequest(to: quiet, at: .uptimeNanoseconds(100_000_000))
        #expect([yields(at: 101), yields(at: 299), yields(at: 300)] == [1, 1, 0])
    }

    @Test func `a thread yields at most once in a millisecond`() {
        let (busy, quiet) = (Store(), Store())
        let sharing = ProcessorSharing { busy.yields.add(1, ordering: .relaxed) }
        sharing.recordRequest(to: quiet, at: .uptimeNanoseconds(1))
        for batch: UInt64 in 1...300 { sharing.endBatch(of: busy, at: .uptimeNanoseconds(batch * 10_000)) }
        #expect(busy.yields.load(ordering: .relaxed) == 3)
    }
}
