import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

/// Tests a restart after a segment was repaired, while the write-ahead log still contains entries that another leader
/// had overwritten.
@Suite struct RepairedSegmentRecoveryTests {
    private let uid = Sample.uid(1)

    /// Creates a write-ahead log in which the entries from index 4 on were truncated and replaced.
    private func start() async throws -> MemoryDisk {
        let new = MemoryDisk()
        try await new.files.durablyMakeDirectory(DoctorDisk.servers(1))
        let log = try await TestLog(on: new.disk)
        await log.write(.serverCreated(Sample.creation(1)), Sample.entries(1, 1...10, term: 1))
        await log.write(.truncated(uid, from: 4), Sample.entries(1, 4...10, term: 2, epoch: 1))
        await log.seal()
        return MemoryDisk(copying: log.disk)
    }

    /// Writes the entries 1...3, 4...6, 7...9 and 10 to one segment each.
    private func flush(_ files: SegmentFiles) async throws {
        let table = MemoryTable()
        table.append(Sample.entryBytes(1...3, term: 1), first: 1, count: 3)
        table.append(Sample.entryBytes(4...10, term: 2), first: 4, count: 7)
        _ = try await SegmentWriter(files, limits: SegmentLimits(maxEntries: 3)).write(
            table.regions(from: 1, through: 10), from: 1, salt: 2)
    }

    @Test func `a member with a repaired segment is recovered intact`() async throws {
        let disk = try await start()
        let files = SegmentFiles(directory: DoctorDisk.servers(1), uid: uid, files: disk.files)
        try await flush(files)
        let set = try await SegmentSet.load(directory: files.directory, uid: uid, files: disk.files).set
        let order = RepairOrder(
            slice: try #require(set.slice(of: 3)), snapshot: nil, through: .zero, number: 5, salt: 3)
        let worker = StorageWorker(dataDirectory: DoctorDisk.path, files: disk.files)
        let outcome = await worker.run(
            StorageJob(number: 1, server: uid, work: .repair(order, with: ByteBuffer())))
        _ = try outcome.result.get()
        let node = try await Recovery.run(
            settings: TestLog.settings(), nodeID: Sample.nodeID, dataDirectory: DoctorDisk.path, files: disk.files)
        #expect(node.lost.isEmpty, "\(node.lost)")
        let server = try #require(node.servers.first)
        #expect(server.files?.segments.segments.map(\.number) == [1, 2, 5, 4])
        #expect(server.table.isEmpty && server.files?.segments.lastIndex(behind: .zero) == 10)
        #expect(server.termRuns.map(\.term) == [1, 2])
    }
}
