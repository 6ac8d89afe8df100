import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests tombstones of deleted members whose files cannot be removed, for example because of a disk error.
@Suite struct FileRemovalFailureTests {
    @Test func `files that cannot be removed do not prevent discarding later tombstones`() {
        var tombstones = Tombstones(Tombstones.Limits(all: 100, least: 0, time: .seconds(10)))
        var now = Instant(nanoseconds: 1_000_000_000)
        for number in 1...5 as ClosedRange<UInt64> {
            let tombstone = Tombstone(
                uid: ServerUID(high: number, low: 1), clusterID: ClusterID(high: number, low: 2), index: 9, term: 3)
            tombstones.add(tombstone, number == 1 ? .durable : .clean, at: now)
        }
        for _ in 1...60 {
            now = now + .seconds(1)
            // Simulate that every node has acknowledged all deletions.
            _ = tombstones.advance(to: now, heard: tombstones.nextNumber, told: tombstones.nextNumber)
        }
        #expect(tombstones.endCount == 1)
        #expect(tombstones.contains(ServerUID(high: 1, low: 1)))
        tombstones.reached(.clean, ServerUID(high: 1, low: 1))
        _ = tombstones.advance(to: now + .seconds(20), heard: tombstones.nextNumber, told: tombstones.nextNumber)
        #expect(tombstones.endCount == 0)
    }
}
