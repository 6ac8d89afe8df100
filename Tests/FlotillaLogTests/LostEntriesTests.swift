import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaLog

/// Tests how often a member takes snapshots to make obsolete the entries that no member can supply for a repair.
@Suite struct LostEntriesTests {
    /// Reports one of `indexes` as lost in each of `seconds`, and returns the seconds in which a snapshot is allowed.
    private func snapshots(_ lost: inout LostEntries, of indexes: [UInt64], in seconds: Range<Int>) -> [Int] {
        seconds.filter { second in
            lost.add(LogIndex(indexes[second % indexes.count]))
            return lost.admitSnapshot(at: Instant.zero + .seconds(second))
        }
    }

    @Test func `the interval between snapshots for a lost entry doubles from 10 to 640 seconds`() {
        var lost = LostEntries()
        #expect(snapshots(&lost, of: [5], in: 0..<2_000) == [0, 10, 30, 70, 150, 310, 630, 1_270, 1_910])
    }

    @Test func `the interval between snapshots also grows while several entries are lost`() {
        var lost = LostEntries()
        #expect(snapshots(&lost, of: [5, 6, 7], in: 0..<200) == [0, 1, 2, 12, 32, 72, 152])
    }

    @Test func `a newly lost entry allows a snapshot immediately`() {
        var lost = LostEntries()
        #expect(snapshots(&lost, of: [5], in: 0..<200).last == 150)
        #expect(snapshots(&lost, of: [6], in: 200..<240) == [200, 210, 230])
    }
}
