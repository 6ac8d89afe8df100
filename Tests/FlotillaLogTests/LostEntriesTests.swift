import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaLog

/// When a server takes snapshots to get rid of entries that no member has.
@Suite struct LostEntriesTests {
    /// The seconds in which a snapshot is taken, if a repair gives up on one of the entries each second.
    private func snapshots(_ lost: inout LostEntries, of indexes: [UInt64], in seconds: Range<Int>) -> [Int] {
        seconds.filter { second in
            lost.add(LogIndex(indexes[second % indexes.count]))
            return lost.admitSnapshot(at: Instant.zero + .seconds(second))
        }
    }

    @Test func `the pause doubles from 10 to 640 seconds`() {
        var lost = LostEntries()
        #expect(snapshots(&lost, of: [5], in: 0..<2_000) == [0, 10, 30, 70, 150, 310, 630, 1_270, 1_910])
    }

    @Test func `the pause also grows while several entries are lost`() {
        var lost = LostEntries()
        #expect(snapshots(&lost, of: [5, 6, 7], in: 0..<200) == [0, 1, 2, 12, 32, 72, 152])
    }

    @Test func `a newly lost entry gets a snapshot at once`() {
        var lost = LostEntries()
        #expect(snapshots(&lost, of: [5], in: 0..<200).last == 150)
        #expect(snapshots(&lost, of: [6], in: 200..<240) == [200, 210, 230])
    }
}
