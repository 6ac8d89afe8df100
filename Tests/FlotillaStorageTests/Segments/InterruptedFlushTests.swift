import FlotillaStorage
import FlotillaWire
import Testing

/// Tests a flush of several segments that is interrupted. Recovery assumes that all entries before an existing segment
/// were flushed. An interrupted flush must therefore never leave a later segment without the earlier segments, even
/// though the write-ahead log still contains all entries.
@Suite struct InterruptedFlushTests {
    private let uid = Sample.uid(1)

    /// Creates a Raft log of ten entries, and a snapshot at index 6 that needs entries 2 and 5.
    private func start() async throws -> MemoryDisk {
        let new = MemoryDisk()
        let directory = try await DataDirectory.open(
            path: DoctorDisk.path, walPath: DoctorDisk.walPath, name: Sample.name("n1"), newNodeID: Sample.nodeID,
            files: new.files)
        try await directory.close(new.files)
        let log = try await TestLog(on: new.disk)
        await log.write(
            .serverCreated(Sample.creation(1)), Sample.hardState(1, term: 1), Sample.entries(1, 1...10, term: 1))
        await log.write(.snapshotFloor(uid, 6, 1))
        await log.seal()
        let disk = MemoryDisk(copying: log.disk)
        try await disk.files.durablyMakeDirectory(files(disk).directory)
        var pieces = Sample.pieces(500)[...]
        _ = try await SnapshotWriter(
            directory: SnapshotDirectory(path: files(disk).directory, server: uid, cluster: Sample.clusterID),
            files: disk.files
        ).write(Sample.metadata(6, term: 1), kind: .snapshot, live: Sample.live([2, 5]), salt: 1) { pieces.popFirst() }
        return disk
    }

    private func files(_ disk: MemoryDisk) -> SegmentFiles {
        SegmentFiles(directory: DoctorDisk.servers(1), uid: uid, files: disk.files)
    }

    /// Writes the entries 1...3, 4...6, 7...9 and 10 to one segment each.
    private func flush(_ disk: MemoryDisk) async throws {
        let table = MemoryTable()
        table.append(Sample.entryBytes(1...10, term: 1), first: 1, count: 10)
        _ = try await SegmentWriter(files(disk), limits: SegmentLimits(maxEntries: 3)).write(
            table.regions(from: 1, through: 10), from: 1, salt: 2)
    }

    /// Runs recovery, and returns the indexes that the snapshot needs but that are neither in memory nor in a segment.
    private func missing(_ disk: MemoryDisk) async throws -> [Int] {
        let node = try await Recovery.run(
            settings: TestLog.settings(), nodeID: Sample.nodeID, dataDirectory: DoctorDisk.path, files: disk.files)
        let server = try #require(node.servers.first)
        return [2, 5].filter { (index: Int) in
            !server.table.contains(LogIndex(UInt64(index)))
                && server.files?.segments.lookUp(LogIndex(UInt64(index))) == nil
        }
    }

    /// After a power failure, any subset of the unsynced renames may have taken effect, so at most one rename may be
    /// unsynced at a time.
    @Test func `no needed entry is lost if the power fails while segments are renamed`() async throws {
        let made = try await start()
        var named: Set<Int> = []
        for operations in 0..<120 {
            let disk = MemoryDisk(copying: made.disk)
            disk.disk.die(after: operations)
            try? await flush(disk)
            let written = disk.disk.names(in: files(disk).directory).filter { $0.hasSuffix(".seg") }
            named.insert(written.count)
            // Only the last rename may be undone by the power failure, and losing that segment must not lose any entry.
            let durable = MemoryDisk(copying: disk.disk)
            durable.disk.losePower()
            let kept = durable.disk.names(in: files(disk).directory).filter { $0.hasSuffix(".seg") }
            #expect(written.starts(with: kept) && written.count - kept.count <= 1)
            #expect(try await missing(durable) == [])
        }
        #expect(named == [0, 1, 2, 3, 4])
    }

    /// The first two segments get the entries that the snapshot needs, and the next two segments get the entries after
    /// the snapshot.
    @Test func `no needed entry is lost if a flush fills the disk and can't delete its segments`() async throws {
        let disk = try await start()
        let table = MemoryTable()
        table.append(Sample.entryBytes(1...10, term: 1), first: 1, count: 10)
        var order = FlushOrder(table.regions(from: 7, through: 10), number: 1, salt: 2)
        order.thinned = table.regions(from: 1, through: 6)
        order.snapshot = SnapshotFile(
            directory: SnapshotDirectory(path: files(disk).directory, server: uid, cluster: Sample.clusterID),
            kind: .snapshot, index: 6, term: 1, bytes: 0, liveCount: 2)
        disk.disk.fail("rename", on: "4.seg.tmp", errno: 28)
        disk.disk.fail("remove", on: "3.seg", errno: 28)
        let worker = StorageWorker(
            dataDirectory: DoctorDisk.path, limits: SegmentLimits(maxEntries: 2), files: disk.files)
        let outcome = await worker.run(StorageJob(number: 1, server: uid, work: .flush(order)))
        #expect(throws: StorageError.self) { try outcome.result.get() }
        #expect(disk.disk.paths.contains { $0.hasSuffix("3.seg") })
        #expect(try await missing(MemoryDisk(copying: disk.disk)) == [])
    }

    /// The snapshot and its segments came from another member. The write-ahead log contains the same entries, and
    /// flushing them hides the received segments.
    @Test func `no needed entry is lost if a flush that hides received segments is interrupted`() async throws {
        let disk = try await start()
        var installed = SegmentWriter(files(disk)).begin(installing: 6, term: 1, from: 1, salt: 3)
        for index in [2, 5] as [UInt64] { try await installed.append(Sample.entryBytes(index...index, term: 1)) }
        _ = try await installed.finish()
        #expect(try await missing(disk) == [])
        let table = MemoryTable()
        table.append(Sample.entryBytes(1...6, term: 1), first: 1, count: 6)
        let flushed = try await SegmentWriter(files(disk), limits: SegmentLimits(maxEntries: 1)).write(
            table.regions(from: 1, through: 6), neededBy: Sample.live([2, 5]), from: 2, salt: 4)
        #expect(flushed.map(\.first) == [2, 5, 6])
        try await files(disk).remove(flushed.dropFirst().map(\.number))
        #expect(try await missing(disk) == [])
    }

    @Test func `no needed entry is lost if the process dies while a failed flush deletes its files`() async throws {
        let made = try await start()
        var found: Set<[Int]> = []
        for operations in 0..<120 {
            let disk = MemoryDisk(copying: made.disk)
            disk.disk.fail("rename", on: "4.seg.tmp", errno: 28)
            disk.disk.die(after: operations)
            try? await flush(disk)
            found.insert(try await missing(MemoryDisk(copying: disk.disk)))
        }
        #expect(found == [[]])
    }
}
