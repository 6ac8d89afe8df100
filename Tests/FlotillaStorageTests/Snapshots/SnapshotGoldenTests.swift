import FlotillaStorage
import FlotillaWire
import Testing

@Suite struct SnapshotGoldenTests {
    private let golden = GoldenFile("snapshot-1.0")

    @Test func `a small snapshot is written exactly as in its golden file`() async throws {
        let disk = try await SnapshotDisk()
        let file = try await disk.write(pieces: Sample.pieces(70, 3), live: Sample.live([2, 3, 99]))
        #expect(try golden.holds(disk.disk.contents(file.path)))
    }

    @Test func `a small snapshot is read correctly from its golden file`() async throws {
        let disk = try await SnapshotDisk()
        let file = try await disk.write(pieces: [], live: Sample.live([1]))
        let bytes = try golden.bytes()
        let old = disk.changed(file) { $0 = bytes }
        let loaded = try await old.load()
        #expect(loaded.corruptions.isEmpty)
        let contents = try await old.read(try #require(loaded.set.snapshots.last))
        #expect(contents.metadata == Sample.metadata(100, term: 7))
        #expect(contents.pieces == Sample.pieces(70, 3) && contents.live == Sample.live([2, 3, 99]))
    }
}
