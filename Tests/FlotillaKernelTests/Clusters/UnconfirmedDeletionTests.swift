import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests tombstones of the same age, which occur when clusters are deleted together or recovered at the same startup.
@Suite struct UnconfirmedDeletionTests {
    private func tombstone(_ number: UInt64) -> Tombstone {
        Tombstone(
            uid: ServerUID(high: number, low: 1), clusterID: ClusterID(high: number, low: 2), index: 9, term: 3)
    }

    /// An acknowledgement can be missing permanently, if a member accepts the deletion from no node that still runs.
    @Test func `a deletion that a node never acknowledges does not block discarding other tombstones`() {
        var tombstones = Tombstones(Tombstones.Limits(all: 100, least: 0, time: .seconds(10)))
        var progress = DeletionProgress()
        var now = Instant(nanoseconds: 1_000_000_000)
        for number in 1...5 as ClosedRange<UInt64> { tombstones.add(tombstone(number), .clean, at: now) }
        let unanswered = tombstone(1).clusterID
        for _ in 1...60 {
            now = now + .seconds(1)
            let told = progress.markDueAsSent(from: tombstones, at: now)
            for cluster in told where cluster != unanswered { progress.acknowledge(cluster) }
            let awaited = progress
            _ = tombstones.advance(to: now, heard: progress.heard, told: progress.next) { awaited.isAwaited(for: $0) }
        }
        #expect(tombstones.endCount == 1)
        #expect(tombstones.isGone(unanswered))
    }

    /// If the member ID were reused too early, the pending file removal would delete the new member's files.
    @Test func `a member ID cannot be reused until the deleted member's files are removed`() {
        var tombstones = Tombstones(Tombstones.Limits(all: 1, least: 0, time: .zero))
        let now = Instant(nanoseconds: 1_000_000_000)
        for number in 1...2 as ClosedRange<UInt64> { tombstones.add(tombstone(number), .durable, at: now) }
        _ = tombstones.advance(to: now, heard: 0, told: 0)
        let first = tombstone(1).uid
        #expect(tombstones.endCount == 1)
        #expect(tombstones.contains(first))
        tombstones.reached(.clean, first)
        let settled = tombstones.drainSettled()
        #expect(settled == [first])
        #expect(!tombstones.contains(first))
    }
}
