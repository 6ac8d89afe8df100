import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaStorage

/// Tests the disk operations that transfer large entries to another node.
@Suite struct LargeEntryTransferTests {
    private let name = SnapshotName(index: 4, term: 1)
    private let live = Sample.live([1, 2, 3, 4])

    /// Writes four entries and a snapshot that needs them, and reads the snapshot as a sender does.
    private func send(body: Int) async throws -> (parts: [(SnapshotPosition, SnapshotPart.Content)], bytesRead: Int) {
        let disk = try await SegmentDisk.make()
        try await disk.write(1...4, term: 1, number: 1, body: body)
        let segments = try await disk.load().set
        let directory = SnapshotDirectory(
            path: SegmentDisk.directory, server: SegmentDisk.uid, cluster: Sample.clusterID)
        let file = try await SnapshotWriter(directory: directory, files: disk.files)
            .write(Sample.metadata(4, term: 1), kind: .snapshot, live: live, salt: 1) { nil }
        let worker = StorageWorker(dataDirectory: "", files: disk.files)
        let before = disk.disk.bytesRead
        var parts = [(SnapshotPosition, SnapshotPart.Content)]()
        var position = SnapshotPosition.file(offset: 0)
        var sent: UInt64 = 0
        while sent < 4 {
            let content = try await worker.readChunk(of: file, segments, at: position)
            parts.append((position, content))
            if case .entries(let bytes, let more) = content {
                sent += UInt64(bytes.readableBytes / (EntryHeader.byteCount + body))
                #expect(more == (sent < 4))
            }
            try #require(parts.count <= 5)
            position = .entries(after: LogIndex(sent))
        }
        #expect(disk.disk.evictions.count == (body > 256 << 10 ? 4 : 0))
        return (parts, disk.disk.bytesRead - before)
    }

    @Test func `the sender reads each large entry only once`() async throws {
        let (parts, bytesRead) = try await send(body: 300_000)
        #expect(parts.count == 5)
        #expect((4 * 300_000..<5 * 300_000).contains(bytesRead))
    }

    @Test(arguments: [(300_000, true), (3_000, false)])
    func `a read for a follower evicts only large entries, and a look-up none`(body: Int, evicts: Bool) async throws {
        let disk = try await SegmentDisk.make()
        try await disk.write(1...4, term: 1, number: 1, body: body)
        let segments = try await disk.load().set
        #expect(await disk.entry(2, segments) == .entry(Sample.entryBytes(2...2, term: 1, body: body)))
        #expect(disk.disk.evictions.isEmpty)
        _ = try await disk.reader.entries(segments.slices(from: 1, through: 2), maxBytes: 1 << 20)
        let end = SegmentFormat.entriesOffset + 2 * (EntryHeader.byteCount + body)
        #expect(disk.disk.evictions == (evicts ? [end] : []))
    }

    @Test(arguments: [(300_000, true), (3_000, false)])
    func `the receiver bypasses the page cache only for large entries`(body: Int, bypasses: Bool) async throws {
        let disk = try await SegmentDisk.make()
        let worker = StorageWorker(dataDirectory: "", files: disk.files)
        for (position, content) in try await send(body: body).parts {
            let order = ChunkOrder(
                cluster: Sample.clusterID, snapshot: name, position: position, content: content, number: 1, salt: 7)
            _ = try await worker.writeChunk(order, of: SegmentDisk.uid, SegmentLimits())
        }
        _ = try await worker.run(StorageJob(number: 1, server: SegmentDisk.uid, work: .commit(name))).result.get()
        #expect(disk.disk.hasOpenedUncached == bypasses)
        let segments = try await disk.load().set
        #expect(await disk.entry(4, segments) == .entry(Sample.entryBytes(4...4, term: 1, body: body)))
    }
}
