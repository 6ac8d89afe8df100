import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaStorage

/// Tests the data that a node keeps of deleted members.
@Suite struct DiscardedServerTests {
    /// 2026-12-23, 12:00.
    private static let noon: UInt64 = 1_798_027_200 * 1_000_000_000
    private static let day: UInt64 = 86_400 * 1_000_000_000

    private let disk: MemoryDisk
    private let worker: StorageWorker
    private let servers: [RecoveredServer]

    init() async throws {
        disk = MemoryDisk(copying: try await DoctorDisk.make().disk)
        worker = StorageWorker(dataDirectory: DoctorDisk.path, files: disk.files)
        servers = try await DoctorDisk.recover(disk).servers
    }

    private func delete(_ server: RecoveredServer, at time: UInt64 = noon) async throws {
        let table = server.table
        let order = DiscardOrder(
            creation: server.creation, last: (table.lastIndex, 2), firstInMemory: table.firstIndex,
            entries: table.regions(from: table.firstIndex, through: table.lastIndex), time: time)
        let job = StorageJob(number: 1, server: server.creation.uid, work: .removeServer(keeping: order))
        _ = try await worker.run(job).result.get()
    }

    private func tidy(now: UInt64, days: Int = 7, freeBytes: Int = 0) async throws {
        let job = StorageJob(number: 2, server: .none, work: .tidyDiscards(now: now, days: days, freeBytes: freeBytes))
        _ = try await worker.run(job).result.get()
    }

    private func kept(_ report: (StorageError) -> Void = { Issue.record($0) }) async throws -> [DiscardedFiles.Item] {
        try await DiscardedFiles(of: DoctorDisk.path, files: disk.files).all(report)
    }

    @Test func `all data of a deleted member is kept and can be read`() async throws {
        for server in servers {
            try await delete(server)
            #expect(try await !disk.files.list("\(DoctorDisk.path)/servers").contains("\(server.creation.uid)"))
            let item = try #require(try await kept().first { $0.creation == server.creation })
            #expect(item.last?.index == server.table.lastIndex && item.last?.term == 2)
            let found = try await DiscardedServer(in: item.path, files: disk.files)
            #expect(found.lack == nil)
            #expect(found.path == "\(DoctorDisk.path)/discarded/2026-12-23/\(server.creation.uid)")
            #expect(found.time == Self.noon && found.lastIndex == server.table.lastIndex)
            let snapshot = try #require(found.snapshot)
            #expect(snapshot.index == server.snapshot.index)
            #expect(try await found.bytes(of: snapshot, at: 0).readableBytes > 0)
            for index in try await found.liveIndexes(of: snapshot).ascending {
                let entry = try await found.entry(at: index)
                #expect(try entry.withUnsafeReadableBytes { try EntryHeader.verify($0) }.index == index)
            }
            var next = snapshot.index.next
            while next <= found.lastIndex {
                var entries = try await found.entries(from: next)
                while let header = entries.withUnsafeReadableBytes({ try? EntryHeader.verify($0) }) {
                    #expect(header.index == next)
                    next = next.next
                    entries.moveReaderIndex(forwardBy: header.entryLength)
                }
                #expect(entries.readableBytes == 0)
            }
            #expect(next == server.table.lastIndex.next)
        }
    }

    @Test func `missing data of a deleted member is reported`() async throws {
        try await delete(servers[0])
        let path = try #require(try await kept().first).path
        try await disk.files.removeIfThere("\(path)/entries")
        let found = try await DiscardedServer(in: path, files: disk.files)
        #expect(found.lack == "its log went through entry \(servers[0].table.lastIndex)")
        #expect(found.lastIndex == servers[0].table.firstIndex.previous)
    }

    /// Simulates a full disk that could neither store a received snapshot nor delete the segments that were received
    /// with the snapshot.
    @Test func `segments of an incomplete snapshot transfer don't hide a deleted member's entries`() async throws {
        let (server, uid) = (servers[0], servers[0].creation.uid)
        let segments = SegmentFiles(directory: DoctorDisk.servers(1), uid: uid, files: disk.files)
        var sequence = SegmentWriter(segments).begin(installing: 10_000, term: 9, from: 50, salt: 1)
        try await sequence.append(Sample.entryBytes(9_000...9_000, term: 9))
        _ = try await sequence.finish()
        try await delete(server)
        let found = try await DiscardedServer(in: try #require(try await kept().first).path, files: disk.files)
        #expect(found.lack == nil && found.lastIndex == server.table.lastIndex)
        #expect(try await found.entries(from: server.snapshot.index.next).readableBytes > 0)
    }

    @Test func `a deleted member's data is not removed while it is being restored`() async throws {
        for server in servers { try await delete(server) }
        let restored = try await DiscardedServer(in: try #require(try await kept().first).path, files: disk.files)
        try await tidy(now: Self.noon, days: 0)
        #expect(try await kept().map(\.path) == [restored.path])
    }

    @Test func `the data of deleted members is removed after the retention period`() async throws {
        try await delete(servers[0])
        try await disk.files.durablyMakeDirectory("\(DoctorDisk.path)/discarded/mine")
        try await delete(servers[1], at: Self.noon + 2 * Self.day)
        try await tidy(now: Self.noon + 7 * Self.day)
        #expect(try await kept().count == 2)
        try await tidy(now: Self.noon + 8 * Self.day)
        #expect(try await kept().map(\.creation) == [servers[1].creation])
        try await tidy(now: Self.noon + 8 * Self.day, days: 0)
        #expect(
            try await disk.files.list("\(DoctorDisk.path)/discarded") == ["mine"], "what somebody else puts there stays"
        )
    }

    /// For example, an operator may have created an archive of a member's directory next to that directory.
    @Test func `an unrelated file does not prevent the removal of deleted members' data`() async throws {
        for server in servers { try await delete(server) }
        let day = "\(DoctorDisk.path)/discarded/2026-12-23"
        disk.disk.add("\(day)/0.tgz", [1])
        try await tidy(now: Self.noon + 8 * Self.day)
        #expect(try await kept().isEmpty)
        #expect(disk.disk.names(in: day) == ["0.tgz"])
    }

    @Test func `an unreadable directory does not prevent the removal of other members' data`() async throws {
        for server in servers { try await delete(server) }
        disk.disk.fail("list", on: "\(servers[0].creation.uid)", errno: 5)
        await #expect(throws: StorageError.self) { try await tidy(now: Self.noon + 8 * Self.day) }
        disk.disk.heal()
        #expect(try await kept().map(\.creation) == [servers[0].creation])
    }

    @Test func `an unrelated file does not prevent deleted members from being listed`() async throws {
        try await delete(servers[0])
        // Inject error 20 (`ENOTDIR`), because the in-memory file system does not report it when a regular file is
        // listed.
        disk.disk.add("\(DoctorDisk.path)/discarded/0.tgz", [1])
        disk.disk.fail("list", on: "0.tgz", errno: 20)
        var errors: [StorageError] = []
        let found = try await kept { errors.append($0) }
        #expect(found.count == 1 && errors.count == 1)
    }

    /// A period of 213,504 days or more overflows 64 bits when converted to nanoseconds.
    @Test func `a very long retention period does not overflow`() async throws {
        try await delete(servers[0])
        for days in [213_504, .max] { try await tidy(now: Self.noon + Self.day, days: days) }
        #expect(try await kept().count == 1)
    }

    @Test func `no deleted member's data is kept if less than a fifth of the disk is free`() async throws {
        try await delete(servers[0])
        disk.disk.leave(percentFree: 19)
        try await delete(servers[1])
        #expect(try await kept().map(\.creation) == [servers[0].creation])
        #expect(try await disk.files.list("\(DoctorDisk.path)/servers").isEmpty)
        try await tidy(now: Self.noon)
        #expect(try await kept().isEmpty)
    }

    @Test func `if the disk becomes full, the member is deleted without keeping its data`() async throws {
        disk.disk.fail("write", on: "/entries", errno: 28)
        try await delete(servers[0])
        #expect(try await kept().isEmpty)
        #expect(try await !disk.files.list("\(DoctorDisk.path)/servers").contains("\(servers[0].creation.uid)"))
    }

    @Test(arguments: [
        (0, "1970-01-01"), (951_782_400, "2000-02-29"), (1_709_251_199, "2024-02-29"), (1_709_251_200, "2024-03-01"),
        (4_107_542_399, "2100-02-28"), (4_107_542_400, "2100-03-01"), (1_798_761_599, "2026-12-31"),
    ])
    func `a timestamp is converted to the correct UTC date`(seconds: UInt64, day: String) {
        #expect(DiscardedFiles.day(of: seconds * 1_000_000_000) == day)
    }

    @Test func `a deleted member's metadata file is reported if it is corrupted or too new`() async throws {
        try await delete(servers[0])
        let path = try #require(try await kept().first).path
        for (offset, code) in [(20, StorageError.Code.corrupt), (8, .version)] {
            var bytes = try await disk.files.contents(of: "\(path)/server", atMost: 1 << 20)
            let old = bytes
            bytes.setInteger(UInt8(99), at: offset)
            try await disk.files.removeIfThere("\(path)/server")
            try await disk.files.write([bytes], to: "\(path)/server")
            var error: StorageError?
            #expect(try await kept { error = $0 }.isEmpty)
            #expect(error?.code == code && error?.message.contains(path) == true)
            try await disk.files.removeIfThere("\(path)/server")
            try await disk.files.write([old], to: "\(path)/server")
        }
    }

    @Test(arguments: [30, 31])
    func `deleted members' data is erased if the node needs the disk space`(freeBytes: Int) async throws {
        try await delete(servers[0])
        disk.disk.leave(percentFree: 30)
        try await tidy(now: Self.noon, freeBytes: freeBytes)
        #expect(try await kept().isEmpty == (freeBytes == 31))
    }
}
