import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaKernel

/// Which deletions a node remembers. After a start they come in the order of the servers' identities.
@Suite struct TombstonesTests {
    private let cluster = ClusterID(high: 1, low: 2)
    private let now = Instant(nanoseconds: 1_000_000_000)

    private func tombstone(_ number: UInt64, of cluster: ClusterID, _ index: LogIndex, _ term: Term) -> Tombstone {
        Tombstone(uid: ServerUID(high: number, low: 1), clusterID: cluster, index: index, term: term)
    }

    /// The last release recorded each single deleted server with zeros, like a start that was given up.
    @Test(arguments: [false, true])
    func `the end of a cluster counts, even if a server of it was deleted before`(isEndFirst: Bool) {
        let end = tombstone(isEndFirst ? 1 : 3, of: cluster, 9, 3)
        let older = tombstone(2, of: cluster, .zero, .zero)
        var tombstones = Tombstones(Tombstones.Limits(all: 10, least: 10, time: .zero))
        for record in [end, older].sorted(by: { $0.uid < $1.uid }) { tombstones.add(record, .clean, at: now) }
        #expect(tombstones.end(of: cluster)?.index == 9)
    }

    /// A member had gone on alone after the first end, and the cluster had a member here again.
    @Test(arguments: [false, true])
    func `the last of two ends of a cluster counts`(isLastFirst: Bool) {
        let first = tombstone(2, of: cluster, 9, 3)
        let last = tombstone(isLastFirst ? 1 : 3, of: cluster, 30, 70_000)
        var tombstones = Tombstones(Tombstones.Limits(all: 10, least: 10, time: .zero))
        for record in [first, last].sorted(by: { $0.uid < $1.uid }) { tombstones.add(record, .clean, at: now) }
        #expect(tombstones.end(of: cluster)?.index == 30)
        #expect(tombstones.contains(first.uid) && tombstones.contains(last.uid))
    }

    /// A server that was deleted alone may have been replaced by another one.
    @Test func `two records of one cluster don't keep others from being forgotten`() {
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

    /// Such a cluster has no end that other nodes could confirm.
    @Test func `clusters that were never formed are remembered while there is room, and hold up no others`() {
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

    /// The start of the cluster was given up here, and others formed it all the same.
    @Test func `an end is remembered for a node that was told of none before it went down`() {
        var tombstones = Tombstones(Tombstones.Limits(all: 10, least: 0, time: .zero))
        var progress = DeletionProgress()
        tombstones.add(tombstone(1, of: cluster, .zero, .zero), .clean, at: now)
        let before = progress.markDueAsSent(from: tombstones, at: now)
        #expect(before.isEmpty)
        // The node is down from now on.
        tombstones.add(tombstone(2, of: cluster, 9, 3), .clean, at: now)
        let awaited = progress
        _ = tombstones.advance(to: now, heard: progress.heard, told: progress.next) { awaited.isAwaited(for: $0) }
        #expect(tombstones.end(of: cluster)?.index == 9)
        let told = progress.markDueAsSent(from: tombstones, at: now)
        #expect(told == [cluster])
    }
}
