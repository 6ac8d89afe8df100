import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaKernel

/// Clusters that were deleted in the same moment, or recovered at the same start.
@Suite struct UnconfirmedDeletionTests {
    private func tombstone(_ number: UInt64) -> Tombstone {
        Tombstone(
            uid: ServerUID(high: number, low: 1), clusterID: ClusterID(high: number, low: 2), index: 9, term: 3)
    }

    /// That node's member may believe none of the nodes that are left.
    @Test func `an end that a node never confirms holds up no others`() {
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

    /// The removal of its files would delete those of the next server with that identity.
    @Test func `an identity is not free before its server's files are removed`() {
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
