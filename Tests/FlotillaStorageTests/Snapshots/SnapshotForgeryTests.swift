import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

/// Tests snapshot files that have valid checksums but invalid contents.
@Suite struct SnapshotForgeryTests {
    private let state = ByteBuffer(string: "a piece of state")

    private func live(_ indexes: UInt64...) -> ByteBuffer { Sample.live(indexes).encodedPieces()[0] }

    /// Replaces a snapshot by a forged file and reads it.
    private func read(_ forge: SnapshotForge) async throws -> SnapshotContents {
        let disk = try await SnapshotDisk()
        let file = try await disk.write()
        disk.disk.change(file.path) { $0 = forge.bytes() }
        do { _ = try await disk.load() } catch { #expect(error.code == .version) }
        return try await disk.read(file)
    }

    private func expectCorruption(
        _ forge: SnapshotForge, _ kind: Corruption.Kind, sourceLocation: SourceLocation = #_sourceLocation
    ) async {
        let error = await #expect(throws: StorageError.self, sourceLocation: sourceLocation) { try await read(forge) }
        #expect(error?.corruptions.map(\.kind) == [kind], "\(error?.message ?? "")", sourceLocation: sourceLocation)
    }

    @Test func `the writer follows the documented format`() async throws {
        let disk = try await SnapshotDisk()
        let file = try await disk.write(pieces: [state, ByteBuffer()], live: Sample.live([3, 90]))
        let forge = SnapshotForge(
            Sample.metadata(100, term: 7), [(1, live(3, 90)), (3, state), (3, ByteBuffer())], counts: [1, 0, 2, 2])
        #expect(disk.disk.contents(file.path) == forge.bytes())
    }

    @Test func `the reader returns the needed log indexes, then the sessions, then the state`() async throws {
        let disk = try await SnapshotDisk()
        let file = try await disk.write()
        let forge = SnapshotForge(
            Sample.metadata(100, term: 7), [(1, live(100)), (2, state), (3, state)], counts: [1, 1, 1, 1])
        disk.disk.change(file.path) { $0 = forge.bytes() }
        try await SnapshotReader.with(file, files: disk.files) { (reader) async throws(StorageError) in
            #expect(try await reader.liveIndexes() == Sample.live([100]))
            #expect(try await reader.nextPiece() == .live(live(100)))
            #expect(try await reader.nextPiece() == .session(state))
            #expect(try await reader.nextPiece() == .state(state))
            #expect(try await reader.nextPiece() == nil)
        }
    }

    @Test func `an unknown block kind is reported as a version error`() async throws {
        let forge = SnapshotForge(Sample.metadata(100, term: 7), [(4, state)], counts: [0, 0, 0, 0])
        let error = await #expect(throws: StorageError.self) { try await read(forge) }
        #expect(error?.code == .version)
    }

    @Test func `blocks in the wrong order are reported as corruption`() async throws {
        let metadata = Sample.metadata(100, term: 7)
        await expectCorruption(
            SnapshotForge(metadata, [(3, state), (1, live(3))], counts: [1, 0, 1, 1]), .snapshotBlock)
        await expectCorruption(
            SnapshotForge(metadata, [(2, state), (1, live(3))], counts: [1, 1, 0, 1]), .snapshotBlock)
        await expectCorruption(
            SnapshotForge(metadata, [(255, state), (3, state)], counts: [0, 0, 1, 0]), .snapshotBlock)
        await expectCorruption(
            SnapshotForge(metadata, [(3, state), (255, state)], counts: [0, 0, 1, 0]), .snapshotBlock)
    }

    @Test func `impossible lengths are reported as corruption`() async throws {
        for length in [17, 15, 16 + 64, 16 + 65, 1 << 20, (16 << 20) + (64 << 10) + 1, UInt32.max] as [UInt32] {
            var forge = SnapshotForge(Sample.metadata(100, term: 7), [(3, state)], counts: [0, 0, 1, 0])
            forge.claimedLength = (0, length)
            await expectCorruption(forge, .snapshotBlock)
        }
        for length in [0, 10, 2_000, 65_537, UInt32.max] as [UInt32] {
            var forge = SnapshotForge(Sample.metadata(100, term: 7), counts: [0, 0, 0, 0])
            forge.metadataLength = length
            await expectCorruption(forge, .fileHeader)
        }
    }

    @Test func `an invalid list of needed log indexes is reported as corruption`() async throws {
        let metadata = Sample.metadata(100, term: 7)
        for second in [live(5, 9), live(1), live(101), live(6, .max), live(0), ByteBuffer(), state] {
            await expectCorruption(
                SnapshotForge(metadata, [(1, live(2, 5)), (1, second)], counts: [2, 0, 0, 3]), .snapshotBlock)
        }
    }

    @Test func `an end block with wrong counts is reported as corruption`() async throws {
        let blocks = [(1, live(4, 5)), (2, state), (3, state), (3, state)] as [(UInt8, ByteBuffer)]
        let right = [1, 1, 2, 2] as [UInt64]
        for place in right.indices {
            for wrong in [0, right[place] + 1, 100, 101, .max] as [UInt64] where wrong != right[place] {
                var counts = right
                counts[place] = wrong
                let forge = SnapshotForge(Sample.metadata(100, term: 7), blocks, counts: counts)
                await expectCorruption(forge, .snapshotEnd)
            }
        }
        let whole = SnapshotForge(Sample.metadata(100, term: 7), blocks, counts: right)
        for length in [0, UInt64(whole.bytes().count) - 1, .max] {
            var forge = whole
            forge.counts.append(length)
            await expectCorruption(forge, .snapshotEnd)
        }
        var forge = whole
        forge.digest = 1
        await expectCorruption(forge, .snapshotEnd)
    }

    @Test func `reading only the needed log indexes still checks them against the end block`() async throws {
        let disk = try await SnapshotDisk()
        let file = try await disk.write()
        for (pieces, indexes) in [(1, 3), (2, 2), (0, 2)] as [(UInt64, UInt64)] {
            let forge = SnapshotForge(
                Sample.metadata(100, term: 7), [(1, live(4, 5)), (3, state)], counts: [pieces, 0, 1, indexes])
            disk.disk.change(file.path) { $0 = forge.bytes() }
            let error = await #expect(throws: StorageError.self) {
                try await SnapshotReader.with(file, files: disk.files) { (reader) async throws(StorageError) in
                    try await reader.liveIndexes()
                }
            }
            #expect(error?.corruptions.map(\.kind) == [.snapshotEnd], "\(pieces) pieces, \(indexes) indexes")
        }
    }

    @Test func `invalid metadata is reported as corruption`() async throws {
        var ahead = Sample.metadata(100, term: 7)
        ahead.configurationIndex = 101
        var alone = Sample.metadata(100, term: 7)
        alone.configuration.members = []
        for metadata in [ahead, alone, Sample.metadata(0, term: 7), Sample.metadata(.max, term: 7)] {
            await expectCorruption(SnapshotForge(metadata, counts: [0, 0, 0, 0]), .fileHeader)
        }
        var forge = SnapshotForge(counts: [0, 0, 0, 0])
        let metadata = forge.metadata
        for cut in 0..<metadata.readableBytes {
            forge.metadata = metadata.getSlice(at: 0, length: cut) ?? ByteBuffer()
            await expectCorruption(forge, .fileHeader)
        }
        forge.metadata = metadata
        forge.metadata.writeString("of a later version")
        #expect(try await read(forge).metadata == Sample.metadata(100, term: 7))
    }
}
