import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaStorage

/// Tests that the format level is stored in the data directory's identity file, and in the cluster configurations in
/// logs, segments and snapshots.
@Suite struct FormatLevelTests {
    private static let identity = "\(DoctorDisk.path)/node"

    /// A cluster configuration that has a format level and an unfinished move of a member to another node.
    private let moving: ClusterConfiguration = {
        var configuration = Sample.configuration(1)
        var new = Sample.configuration(2).members[0]
        new.id = ServerID(cluster: Sample.creation(1).clusterName, node: Sample.name("n2"))
        new.nodeID = NodeID(high: 5, low: 6)
        configuration.members.append(new)
        (configuration.formatLevel, configuration.move) = (.moves, .init(old: Sample.uid(1), new: new.uid))
        return configuration
    }()

    private var entry: ByteBuffer {
        var body = ByteBuffer()
        moving.encodeWhole(into: &body)
        return Sample.entry(1, term: 1, body: body, kind: .configuration)
    }

    private func mark(_ disk: MemoryDisk, with level: FormatLevel) async throws {
        let worker = StorageWorker(dataDirectory: DoctorDisk.path, files: disk.files)
        _ = try await worker.run(StorageJob(number: 1, server: .none, work: .markDirectory(level))).result.get()
    }

    private func open(_ disk: MemoryDisk) async throws -> DataDirectory {
        try await DataDirectory.open(
            path: DoctorDisk.path, walPath: DoctorDisk.walPath, name: Sample.name("n1"),
            newNodeID: NodeID(high: 3, low: 3), files: disk.files)
    }

    /// The higher major version locks out releases 0.1 and 0.2, which read only major version 1.
    @Test func `recording a format level permanently raises the identity file's major version`() async throws {
        let disk = MemoryDisk(copying: try await DoctorDisk.make().disk)
        #expect(try await DoctorDisk.recover(disk).formatLevel == .histories, "the level of a new directory")
        var old = try #require(try await NodeIdentity.read(.data, in: DoctorDisk.path, files: disk.files))
        old.level = .original
        try await old.write(.data, in: DoctorDisk.path, files: disk.files)
        try await open(disk).close(disk.files)
        #expect(disk.disk.contents(Self.identity)[8...9] == [1, 0])
        #expect(try await DoctorDisk.recover(disk).formatLevel == .original)
        try await mark(disk, with: .moves)
        disk.disk.losePower()
        #expect(disk.disk.contents(Self.identity)[8...9] == [2, 0])
        try await mark(disk, with: .original)
        let directory = try await open(disk)
        #expect(directory.nodeID == Sample.nodeID && directory.incarnation == Incarnation(3))
        #expect(disk.disk.contents(Self.identity)[8...9] == [2, 0])
        #expect(try await DoctorDisk.recover(disk).formatLevel == .moves)
    }

    @Test func `a data directory with an unsupported format level is rejected`() async throws {
        let disk = MemoryDisk(copying: try await DoctorDisk.make().disk)
        try await mark(disk, with: FormatLevel(FormatLevel.highest.rawValue + 1))
        let error = await #expect(throws: StorageError.self) { try await open(disk) }
        #expect(error?.code == .version)
    }

    @Test func `the write-ahead log preserves a configuration's format level and pending move`() async throws {
        let log = try await TestLog()
        var creation = Sample.creation(1)
        creation.initial.formatLevel = .moves
        let record = EntriesRecord(uid: creation.uid, epoch: .zero, first: 1, count: 1, lastTerm: 1, bytes: entry)
        await log.write(.serverCreated(creation), .entries(record))
        let server = try #require(try await recover(log.disk).0.servers.first)
        #expect(server.creation == creation)
        #expect(server.configurations.map(\.configuration) == [creation.initial, moving])
    }

    @Test func `a segment preserves a configuration's format level and pending move`() async throws {
        let disk = try await SegmentDisk.make()
        let table = MemoryTable()
        table.append(entry, first: 1, count: 1)
        _ = try await SegmentWriter(disk.segments).write(table.regions(from: 1, through: 1), from: 1, salt: 1)
        #expect(try await disk.load().set.configurations(behind: .zero).map(\.configuration) == [moving])
    }

    @Test func `a snapshot preserves a configuration's format level and pending move`() async throws {
        let disk = try await SnapshotDisk()
        var metadata = Sample.metadata(100, term: 7)
        metadata.configuration = moving
        #expect(try await disk.read(disk.write(metadata)).metadata.configuration == moving)
    }
}
