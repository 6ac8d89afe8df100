import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

/// Tests a full disk during the directory sync that makes a received snapshot's name durable. The node keeps running,
/// and is restarted later.
@Suite struct SnapshotInstallFullDiskTests {
    private let uid = Sample.uid(1)
    private let name = SnapshotName(index: 500, term: 3)
    private let live: [UInt64] = [2, 300, 400]

    @Test func `after a restart, a snapshot that failed to install is missing or complete`()
        async throws
    {
        let made = MemoryDisk(copying: try await DoctorDisk.make().disk)
        let node = try await Recovery.run(
            settings: TestLog.settings(), nodeID: Sample.nodeID, dataDirectory: DoctorDisk.path, files: made.files)
        let log = try await TestLog(on: made.disk, start: node.start)
        await log.write(.hardState(uid, HardState(term: name.term, vote: nil)))
        await log.seal()
        let disk = MemoryDisk(copying: log.disk)
        let worker = StorageWorker(dataDirectory: DoctorDisk.path, files: disk.files)
        let sender = try await SnapshotDisk()
        let file = try await sender.write(
            at: name.index.rawValue, term: name.term.rawValue, pieces: Sample.pieces(9_000), live: Sample.live(live))
        let bytes = ByteBuffer(bytes: sender.disk.contents(file.path))
        var entries = ByteBuffer()
        for index in live { entries.writeImmutableBuffer(Sample.entryBytes(index...index, term: 2, body: 3_000)) }
        for (position, content) in [
            (.file(offset: 0), .file(bytes: bytes, length: UInt64(bytes.readableBytes))),
            (.entries(after: .zero), .entries(entries, more: false)),
        ] as [(SnapshotPosition, SnapshotPart.Content)] {
            let order = ChunkOrder(
                cluster: Sample.clusterID, snapshot: name, position: position, content: content, number: 90, salt: 7)
            _ = try await worker.run(StorageJob(number: 1, server: uid, work: .writeChunk(order))).result.get()
        }
        // Fail the second directory sync, which is for the snapshot. The first sync is for the segment with the
        // received entries.
        disk.disk.fail("sync directory", on: "\(uid)", errno: 28, once: true, after: 1)
        let outcome = await worker.run(StorageJob(number: 2, server: uid, work: .commit(name)))
        #expect(throws: StorageError.self) { try outcome.result.get() }

        let after = try await Recovery.run(
            settings: TestLog.settings(), nodeID: Sample.nodeID, dataDirectory: DoctorDisk.path, files: disk.files)
        let server = try #require(after.servers.first { $0.creation.uid == uid })
        let files = try #require(server.files)
        let reader = SegmentReader(servers: "\(DoctorDisk.path)/servers", files: disk.files)
        for index in live where server.snapshot.index == name.index {
            var found = false
            if let segment = files.segments.lookUp(LogIndex(index)),
                case .entry = await reader.entry(at: LogIndex(index), in: segment)
            {
                found = true
            }
            #expect(found)
        }
    }
}
