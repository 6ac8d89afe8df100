import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

/// Checks that recovery loads only the entries that neither segments nor a snapshot replace. With a memory budget of
/// zero, the first pass over the write-ahead log loads no entries, which forces a second pass.
@Suite struct FlushedEntriesRecoveryTests {
    /// Recovers a member whose write-ahead log has entries 1 to 3 of term 1 and, after a truncation, entries 4 to 12 of
    /// term 2.
    private func recover(
        budget: Int, flushed: (last: UInt64, term: UInt64)?, live: [UInt64]? = nil, then more: [WALRecord] = []
    ) async throws -> RecoveredServer {
        let (uid, path, new) = (Sample.uid(1), DoctorDisk.servers(1), MemoryDisk())
        try await new.files.durablyMakeDirectory(path)
        let log = try await TestLog(on: new.disk)
        await log.write(.serverCreated(Sample.creation(1)), Sample.entries(1, 1...10, term: 1))
        await log.write(.truncated(uid, from: 4), Sample.entries(1, 4...12, term: 2, epoch: 1))
        for record in more { await log.write(record) }
        await log.seal()
        let disk = MemoryDisk(copying: log.disk)
        if let (last, term) = flushed {
            let table = MemoryTable()
            table.append(Sample.entryBytes(1...3, term: 1), first: 1, count: 3)
            table.append(Sample.entryBytes(4...last, term: term), first: 4, count: Int(last) - 3)
            _ = try await SegmentWriter(
                SegmentFiles(directory: path, uid: uid, files: disk.files), limits: SegmentLimits(maxEntries: 3)
            ).write(table.regions(from: 1, through: LogIndex(last)), from: 1, salt: 2)
        }
        if let live {
            _ = try await SnapshotWriter(
                directory: SnapshotDirectory(path: path, server: uid, cluster: Sample.clusterID), files: disk.files
            ).write(Sample.metadata(10, term: 2), kind: .snapshot, live: Sample.live(live), salt: 3) { nil }
        }
        var settings = TestLog.settings()
        settings.recoveryBytes = budget
        let node = try await Recovery.run(
            settings: settings, nodeID: Sample.nodeID, dataDirectory: DoctorDisk.path, files: disk.files)
        return try #require(node.servers.first)
    }

    @Test(arguments: [0, Int.max], [nil, [5, 10]] as [[UInt64]?])
    func `entries that were flushed after a truncation stay in their segments`(
        budget: Int, live: [UInt64]?
    ) async throws {
        let server = try await recover(budget: budget, flushed: (9, 2), live: live)
        #expect(server.table.firstIndex == 10 && server.table.lastIndex == 12)
        #expect(server.files?.segments.lastShown(through: 12) == 9)
    }

    @Test(arguments: [0, Int.max], [nil, [5, 10]] as [[UInt64]?])
    func `recovery ignores segments that predate a truncation`(budget: Int, live: [UInt64]?) async throws {
        let server = try await recover(budget: budget, flushed: (9, 1), live: live)
        #expect(server.table.firstIndex == 4 && server.table.entry(at: 4) == Sample.entryBytes(4...4, term: 2))
        #expect(server.files?.segments.lastShown(through: 12) == 3)
    }

    @Test func `recovery keeps entries in memory whose next flush will hide truncated segments`() async throws {
        let server = try await recover(budget: .max, flushed: (12, 2), then: [.truncated(Sample.uid(1), from: 10)])
        #expect(server.table.firstIndex == 7 && server.table.lastIndex == 9)
    }

    @Test(arguments: [0, Int.max])
    func `entries that a snapshot covers and does not need are not loaded`(budget: Int) async throws {
        #expect(try await recover(budget: budget, flushed: nil, live: []).table.firstIndex == 11)
        let outdated = try await recover(budget: budget, flushed: (9, 1), live: [])
        #expect(outdated.table.firstIndex == 11 && outdated.files?.segments.lookUp(5) == nil)
    }

    @Test func `a log that exceeds the memory budget is loaded from its first needed entry`() async throws {
        #expect(try await recover(budget: 0, flushed: (6, 2), live: [5, 9]).table.firstIndex == 9)
        #expect(try await recover(budget: 0, flushed: (6, 2), live: [5]).table.firstIndex == 11)
    }
}
