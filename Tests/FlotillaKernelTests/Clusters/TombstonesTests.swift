import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests which deletions `Tombstones` retains. Recovery adds tombstones in the order of their member IDs, not in the
/// order of deletion.
@Suite struct TombstonesTests {
    private let cluster = ClusterID(high: 1, low: 2)
    private let now = Instant(nanoseconds: 1_000_000_000)

    private func tombstone(_ number: UInt64, of cluster: ClusterID, _ index: LogIndex, _ term: Term) -> Tombstone {
        Tombstone(uid: ServerUID(high: number, low: 1), clusterID: cluster, index: index, term: term)
    }

    /// Earlier releases recorded the deletion of a single member with index and term zero, like an abandoned start.
    @Test(arguments: [false, true])
    func `a cluster's deletion takes precedence over a single member's tombstone`(isEndFirst: Bool) {
        let end = tombstone(isEndFirst ? 1 : 3, of: cluster, 9, 3)
        let older = tombstone(2, of: cluster, .zero, .zero)
        var tombstones = Tombstones(Tombstones.Limits(all: 10, least: 10, time: .zero))
        for record in [end, older].sorted(by: { $0.uid < $1.uid }) { tombstones.add(record, .clean, at: now) }
        #expect(tombstones.end(of: cluster)?.index == 9)
    }

    /// The cluster survived its first deletion through a shrink, added a member on this node again, and was then
    /// deleted again.
    @Test(arguments: [false, true])
    func `the later of two deletions of a cluster takes precedence`(isLastFirst: Bool) {
        let first = tombstone(2, of: cluster, 9, 3)
        let last = tombstone(isLastFirst ? 1 : 3, of: cluster, 30, 70_000)
        var tombstones = Tombstones(Tombstones.Limits(all: 10, least: 10, time: .zero))
        for record in [first, last].sorted(by: { $0.uid < $1.uid }) { tombstones.add(record, .clean, at: now) }
        #expect(tombstones.end(of: cluster)?.index == 30)
        #expect(tombstones.contains(first.uid) && tombstones.contains(last.uid))
    }

    /// A cluster can have two tombstones on one node, because a deleted member may have been replaced by another
    /// member.
    @Test func `two tombstones of one cluster do not prevent discarding other tombstones`() {
        var tombstones = Tombstones(Tombstones.Limits(all: 2, least: 0, time: .zero))
        for number in 1...2 as ClosedRange<UInt64> {
            tombstones.add(tombstone(number, of: cluster, 9, 3), .clean, at: now)
        }
        for number in 3...9 as ClosedRange<UInt64> {
            tombstones.add(tombstone(number, of: ClusterID(high: 5, low: number), 9, 3), .clean, at: now)
        }
        #expect(tombstones.advance(to: now, heard: 0, told: 0) == .zero)
        #expect(tombstones.endCount <= 2)
    }

    /// An abandoned start has no deletion entry that other nodes could acknowledge.
    @Test func `tombstones of abandoned starts are kept up to the limit, and block no other tombstones`() {
        var tombstones = Tombstones(Tombstones.Limits(all: 4, least: 0, time: .zero))
        func cluster(_ number: UInt64) -> ClusterID { ClusterID(high: 5, low: number) }
        for number in 1...3 as ClosedRange<UInt64> {
            tombstones.add(tombstone(number, of: cluster(number), .zero, .zero), .clean, at: now)
        }
        tombstones.add(tombstone(4, of: cluster(4), 9, 3), .clean, at: now)
        #expect(tombstones.advance(to: now, heard: .max, told: .max) == nil)
        #expect((1...4).map { tombstones.isGone(cluster($0)) } == [true, true, true, false])

        for number in 11...20 as ClosedRange<UInt64> {
            tombstones.add(tombstone(number, of: cluster(number), .zero, .zero), .clean, at: now)
        }
        #expect(tombstones.advance(to: now, heard: .max, told: .max) == .zero)
        #expect(tombstones.count == 4)
        #expect(tombstones.drainSettled().count == 10)
    }

    /// This node abandoned the cluster's start, but other nodes formed the cluster anyway and later deleted it.
    @Test func `a deletion is kept for an offline node even if the cluster had an earlier tombstone`() {
        var tombstones = Tombstones(Tombstones.Limits(all: 10, least: 0, time: .zero))
        var progress = DeletionProgress()
        tombstones.add(tombstone(1, of: cluster, .zero, .zero), .clean, at: now)
        let before = progress.markDueAsSent(from: tombstones, at: now)
        #expect(before.isEmpty)
        // From here on the peer is down, and the cluster's deletion is recorded.
        tombstones.add(tombstone(2, of: cluster, 9, 3), .clean, at: now)
        let awaited = progress
        _ = tombstones.advance(to: now, heard: progress.heard, told: progress.next) { awaited.isAwaited(for: $0) }
        #expect(tombstones.end(of: cluster)?.index == 9)
        let told = progress.markDueAsSent(from: tombstones, at: now)
        #expect(told == [cluster])
    }
}
